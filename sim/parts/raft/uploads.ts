/**
 * An upload in two parts, judged by design note 026: flawed, calm, or with faults between steps.
 */
import { Key } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { view } from "../../../engine/store/index.ts";
import { below, pick } from "../../base/random.ts";
import { issueTimestamp } from "./placement.ts";
import { contextOf, Register } from "./registers.ts";
import { type Node, replicasOf, type Stores, TICK_US } from "./stores.ts";

/** `ends` has the last character of each key. `offset` is that of the second chunk. */
const SOUND = { uuid: "0123456789abcdef", ends: "012345", length: 0, bytes: 304, offset: 3 };
const FLAWS = [
  [ZERO_TIMESTAMP, MAX_TIMESTAMP].map((commitVersion) => ({ commitVersion, isRaw: false })),
  ["012234", "013245", "102345"].map((ends) => ({ ends })),
  [{ op: kv.Op.Lock, isRaw: false }, { uuid: "short" }, { offset: 4 }],
  [{ length: 8193 }, { bytes: 8 << 20 }],
].flat();
const CALL_US = 60_000_000;

export const isReadyForUpload = (node: Node): boolean =>
  node.machine.state?.safePoint !== undefined &&
  replicasOf(node).every(({ raft }) => !raft.transfer);

/** Returns the check of the replicas, for when they have converged. */
export function upload(stores: Stores, prefix: Key, fault: (node: Node) => void): () => void {
  const { random, pd, world } = stores;
  const kind = pick(random, ["flawed", "calm", "faulty", "faulty"]);
  const drawn = { commitVersion: issueTimestamp(pd, stores.timeUs), isRaw: below(random, 3) === 0 };
  const plan = { ...SOUND, ...drawn, op: kv.Op.Put, ...(kind === "flawed" && pick(random, FLAWS)) };
  const { uuid, commitVersion, op, isRaw } = plan;
  const [value, rival] = [new Uint8Array(plan.bytes), new Register(Key(`${prefix}/4`))];
  const keys = Array.from(plan.ends, (end) => Key(`${prefix}/${end}`.padEnd(plan.length)));
  const node = rival.leaderIn(stores)!;
  const [{ machine }, replica, { incarnation }] = [node, rival.replicaOn(node)!, node.machine];
  const check = (holds: boolean, problem: string): void =>
    stores.verify(node, "ingestion", holds, `${problem} a ${kind}${isRaw ? " raw" : ""} upload`);
  let [hasRival, isTables] = [false, false];
  const write = (): void => rival.write(stores, node, () => (hasRival = true));
  if (kind === "calm" && below(random, 3) === 0) write();
  stores.settle();
  const isAcknowledged = [keys.slice(0, 3), keys.slice(3)].every((some, at) => {
    const chunk = kv.UploadChunk.make({ uuid, offset: at * plan.offset, last: at === 1 });
    const fields = { context: contextOf(replica), upload: chunk, commitVersion };
    const pairs = some.map((key) => kv.KvPair.make({ key, value }));
    const mutations = some.map((key) => kv.Mutation.make({ op, key, value }));
    const call: TikvCall = isRaw
      ? { method: "RawBatchPut", request: kv.RawBatchPutRequest.make({ ...fields, pairs }) }
      : { method: "KvImport", request: kv.ImportRequest.make({ ...fields, mutations }) };
    const answers: kv.ImportResponse[] = [];
    stores.request(node, call, ({ response }) => answers.push(response as kv.ImportResponse));
    const untilUs = stores.timeUs + CALL_US;
    while (!answers[0] && machine.incarnation === incarnation && !world.checks.violation) {
      check(stores.timeUs < untilUs, "does not answer");
      const { jobs } = machine.state!.imports;
      isTables ||= jobs.some((job) => job.type === "ingest" && job.tables?.phase === "proposed");
      if (stores.dueUs <= stores.timeUs) stores.settle(1);
      else stores.tick(stores.timeUs + TICK_US);
      if (kind === "faulty" && below(random, 10) === 0) pick(random, [fault, fault, write])(node);
    }
    return answers[0]?.error === "" && answers[0].regionError === undefined;
  });
  const now = rival.replicaOn(node);
  const isSame = now?.region === replica.region && now.raft.term === replica.raft.term;
  if (kind === "calm" && isSame) {
    check(isAcknowledged, "refuses");
    const takesTables = isRaw || (machine.config.ingestBytes! < plan.bytes && !hasRival);
    check(isTables === takesTables, `uses ${isTables ? "tables" : "the log"} for`);
  }
  if (kind === "flawed") check(!isAcknowledged, "accepts");
  return () => {
    for (const { machine: other } of stores.nodes.filter((one) => rival.replicaOn(one))) {
      const data = view(other.state!, other.watched);
      const stored = keys.map((key) => (isRaw ? key : versionKey(encodeKey(key), commitVersion)));
      const { length } = stored.filter((key) => data.get(isRaw ? "default" : "write", key));
      const isRight = isAcknowledged ? length === keys.length : kind !== "flawed" || length === 0;
      check(isRight, `leaves ${length} pairs on ${other.name} after`);
    }
  };
}
