/** The verification of tables and its repairs, on copies of a store (docs/design/regions.md). */
import { type PeerId, Ticket } from "../../../engine/base/ids.ts";
import { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { startSending } from "../../../engine/region/snapshot/send.ts";
import { releaseWaiter } from "../../../engine/region/try-read.ts";
import { NO_VERIFICATION } from "../../../engine/storage/lsm/manifest/verification.ts";
import { allTables, totalBytes } from "../../../engine/storage/lsm/version.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { VERIFICATION } from "../../../engine/storage/table/disk-reads.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { latentDamage } from "../../../engine/store/disk/latent-damage.ts";
import type { StoreTurn } from "../../../engine/store/turn.ts";
import { initialVerifier, tickVerification } from "../../../engine/store/verification/pass.ts";
import { openTurn } from "../../../engine/store/working-copy.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { readerOf } from "../../disk/reader.ts";
import type { StoreMachine } from "../../kernel/world.ts";
import { show } from "../protocol/match.ts";
import type { Problem } from "../published-step.ts";
import { copyOf } from "./refusals.ts";

const PERIOD_MS = 10_000_000;
const PAUSES = ["is off", "is at its rate limit", "knows 128 damaged places"];

/** Two passes read each table at its share of the period, and report each bad place once. */
export function passProblem(machine: StoreMachine, random: Random): Problem {
  const { storage, config, bulk, ...rest } = copyOf(machine.state!);
  const tables = Array.from(allTables(storage.tree.version), ({ table }) => table);
  if (totalBytes(tables) > 1 << 20) return undefined;
  tables.sort((a, b) => a.number - b.number);
  const when = pick(random, ["", "", "", "has a clock that was set back", pick(random, PAUSES)]);
  const { number, size } = tables.length > 0 ? pick(random, tables) : { number: 0, size: 1 };
  const flaw = pick(random, ["unreadable", "changed", "changed", "denied"]);
  const from = below(random, size);
  const to = from + pick(random, [1, 600]);
  const [disk, firstReads] = [machine.disk.observer(), new Map<string, number>()];
  const now = { monotonicMs: 0, wallMs: 0 };
  const reader = readerOf(disk, (file, at, length) => {
    firstReads.getOrInsert(file, now.wallMs);
    const read = disk.read(file, at, length);
    if (!read.ok || file !== tableFile(number) || at >= to || at + length <= from) return read;
    const bytes = read.bytes.map((byte, i) => (at + i >= from && at + i < to ? ~byte : byte));
    return flaw === "changed" ? { ok: true, bytes } : { ok: false, reason: "io_error" };
  });
  const isDenied = (file: string): boolean => flaw === "denied" && file === tableFile(number);
  const earlier = when.endsWith("set back") && { beganAtMs: 2 ** 45, bytes: 1, next: 1, end: 1 };
  const damage = Array<never>(when === PAUSES[2] ? 128 : 0);
  const tree = { ...storage.tree, verifying: { ...NO_VERIFICATION, ...earlier, damage } };
  const bucket = { ...bulk.bucket, bytes: -Infinity };
  const limit = { bytesPerSecond: 1, bucket, untilMs: when === PAUSES[1] ? Infinity : 0 };
  const settings = { ...config, verifyMs: when === PAUSES[0] ? 0 : PERIOD_MS };
  const state = { ...rest, storage: { ...storage, tree }, config: settings, bulk: limit };
  const turn = openTurn(state, now, new TableCache({ ...reader, isDenied }, 0), false);
  turn.verifier = initialVerifier(tree, settings, now);
  // The store's own pass may be waiting for a read, which would never end in this copy.
  releaseWaiter(turn, VERIFICATION, 0);
  const isPaused = PAUSES.includes(when);
  for (let ticks = isPaused ? 30 : 9000; now.wallMs < 2 * PERIOD_MS && ticks > 0; ticks--) {
    tickVerification(turn);
    now.wallMs = now.monotonicMs += Math.max(1, 0.9 * (turn.verifier.dueAt - now.wallMs));
    if (tables.length === 0 && now.wallMs > PERIOD_MS / 100) return undefined;
  }
  if (isPaused) return firstReads.size > 0 ? `verifies although it ${when || "is old"}` : undefined;
  for (const [i, table] of tables.entries()) {
    const dueMs = PERIOD_MS * (totalBytes(tables.slice(0, i)) / totalBytes(tables));
    const lateMs = (firstReads.get(tableFile(table.number)) ?? Infinity) - dueMs;
    if (
      !isDenied(tableFile(table.number)) &&
      !(lateMs > (earlier ? -5 : 5000) && lateMs < PERIOD_MS / 100)
    )
      return `verifies table ${table.number} ${lateMs} ms after its time ${when}`;
  }
  const found = latentDamage(turn.storage);
  const places = new Set(found.flatMap((one) => (one.table === number ? one.offset : [])));
  if (places.size < found.length || found.length > 0 !== (number > 0 && flaw !== "denied"))
    return `reports ${found.length} places for the ${flaw} bytes ${from} to ${to} of table ${number}`;
  const serving = turn.replicas.all().filter(({ damaged }) => damaged === undefined);
  return serving.map((one) => serviceProblem(turn, one, random)).find(Boolean);
}

/** Latent damage fails only the probe of `may-stop`, and a follower's request for a repair. */
function serviceProblem(turn: StoreTurn, replica: Replica, random: Random): Problem {
  const { region, raft } = replica;
  const isLatent = turn.tree.hasLatentDamage(region);
  const has = (text: string): boolean =>
    turn.effects.splice(0).some((one) => /reply|send/.test(one.type) && show(one).includes(text));
  for (const read of ["probe", "leader read", "read of a key", "transactional read"]) {
    const method = read === "transactional read" ? "KvBatchGet" : "RawBatchGet";
    const keys = read === "read of a key" ? [region.startKey] : [];
    const context = Context.make({ replicaRead: read !== "leader read" });
    const request = TIKV_SERVICE.methods[method].request.make({ context, keys });
    turn.startRead(replica, Ticket(1), { method, request } as never);
    if (has("the replica has a") !== (isLatent && read === "probe")) return `misjudges a ${read}`;
  }
  const to = region.peers.find(({ id }) => id !== replica.peer.id)?.id;
  if (raft.role !== "leader" || to === undefined) return undefined;
  const state = pick(random, ["snapshot", "probe"]);
  const damaged = pick(random, [undefined, { file: "", offset: 0, detail: "", sinceMs: 0 }]);
  const peers = raft.peers.map((peer) => ({ ...peer, state }));
  const source = { ...replica, damaged, outgoing: [], raft: { ...raft, peers } } as Replica;
  const { outgoing } = startSending(turn, source, to as PeerId, replica.applied).replica;
  const refuses = state === "probe" && (isLatent || damaged !== undefined);
  const isRight = has("unavailable") === refuses && outgoing.length === +!(refuses || damaged);
  return isRight ? undefined : `answers the request for a snapshot of region ${region.id} wrongly`;
}
