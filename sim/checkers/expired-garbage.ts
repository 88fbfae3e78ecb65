/** A store's round of GC removes the values that have expired at its safe point. */
import { idKey } from "../../engine/base/big-endian.ts";
import { equalBytes, escaped, inRange, type Key } from "../../engine/base/bytes.ts";
import { Timestamp } from "../../engine/base/timestamp.ts";
import * as tree from "../../engine/base/tree.ts";
import { encodeKey, versionKey } from "../../engine/mvcc/keys.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { view } from "../../engine/store/query.ts";
import { replicasOf } from "../cluster/replicas.ts";
import { STORE_STEPPED, type StoreTransition } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { unlessExpired } from "./expiry.ts";
import { passed, skipped, violated } from "./verdict.ts";
import { archiveOf, type VersionArchive } from "./version-archive.ts";

/** A round is judged by this many values, those that expired last. */
const SAMPLES = 4;

/** An expired record, as the store had it when the round began. */
interface ExpiredRecord {
  readonly userKey: Key;
  readonly key: Key;
  readonly bytes: Uint8Array;
  readonly replica: Replica;
}

export function watchExpiredGarbage(world: World): void {
  const archive = archiveOf(world);
  const due = new Map<StoreMachine, readonly ExpiredRecord[]>();
  on(world, STORE_STEPPED, (_, step) => {
    const [ended, begun] = [step.before.gc.round?.safePoint, step.after.gc.round?.safePoint];
    if (ended === begun) return;
    if (ended !== undefined)
      for (const record of due.get(step.machine) ?? []) checkRemoved(world, step, record);
    due.set(step.machine, begun === undefined ? [] : expiredRecords(step, archive, begun));
  });
}

function expiredRecords(
  step: StoreTransition,
  { expiring }: VersionArchive,
  safePoint: bigint,
): ExpiredRecord[] {
  return expiring
    .filter((one) => one.commitTs <= safePoint && unlessExpired(one, safePoint) === undefined)
    .sort((a, b) => b.expiresAtMs - a.expiresAtMs)
    .slice(0, SAMPLES)
    .flatMap((version) => {
      const userKey = version.key;
      const key = versionKey(encodeKey(userKey), Timestamp(version.commitTs));
      const [bytes, replica] = [read(step, key)?.slice(), replicaAt(step, key)];
      return bytes && replica ? [{ userKey, key, bytes, replica }] : [];
    });
}

function checkRemoved(world: World, step: StoreTransition, record: ExpiredRecord): void {
  const { region, applied } = record.replica;
  const now = replicaAt(step, record.key);
  const skip = (): void => skipped(world, "expired garbage", "the replica has changed meanwhile");
  // A split, a snapshot or injected damage can leave the record to the next round, which samples
  // it again. A record that always stays counts against the bound of `disk space`.
  if (now === undefined || now.region !== region || now.raft.log.base > applied) return skip();
  const scan = tree.get(step.after.gc.scanned, idKey(region.id));
  if (now.damaged !== undefined || scan === undefined || scan.applied < applied) return skip();
  const bytes = read(step, record.key);
  if (bytes === undefined || !equalBytes(bytes, record.bytes))
    return passed(world, "expired garbage");
  const { name } = step.machine;
  const text = `a round of GC on ${name} keeps an expired value of "${escaped(record.userKey)}"`;
  violated(world, "expired garbage", text, { nodes: [name], group: region.id });
}

const replicaAt = ({ machine }: StoreTransition, key: Key): Replica | undefined =>
  [...replicasOf(machine)].find(
    ({ region }) => region.peers.length > 0 && inRange(key, region.startKey, region.endKey),
  );

function read({ machine: { watched }, after }: StoreTransition, key: Key): Uint8Array | undefined {
  const bytes = view(after, watched).get("write", key);
  return watched.takeDamage().length > 0 ? undefined : bytes;
}
