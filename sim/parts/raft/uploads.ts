/**
 * Uploads six pairs to a region in two chunks (docs/design/regions.md#ingestion). A malformed
 * upload must be refused and leave nothing. An undisturbed one must succeed. One with faults may
 * fail, but if it is acknowledged, every replica must have all pairs.
 */
import { Key } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP, type Timestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { view } from "../../../engine/store/index.ts";
import { below, pick } from "../../base/random.ts";
import { issueTimestamp } from "./placement.ts";
import { contextOf, Register } from "./registers.ts";
import { type Node, replicasOf, type Stores, TICK_US } from "./stores.ts";

interface Plan {
  readonly uuid: string;
  /** The last character of each key. */
  readonly keySuffixes: string;
  /** Keys are padded to this length. */
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly secondChunkOffset: number;
  readonly op: kv.Op;
  readonly commitVersion: Timestamp;
  readonly isRaw: boolean;
}

const CHUNK_PAIRS = 3;
const VALID = {
  uuid: "0123456789abcdef",
  keySuffixes: "012345",
  keyBytes: 0,
  valueBytes: 304,
  secondChunkOffset: CHUNK_PAIRS,
  op: kv.Op.Put,
};
/** Each makes a valid plan malformed. */
const DEFECTS: readonly Partial<Plan>[] = [
  { commitVersion: ZERO_TIMESTAMP, isRaw: false },
  { commitVersion: MAX_TIMESTAMP, isRaw: false },
  // A key in both chunks, then a wrong order between the chunks, and within one.
  { keySuffixes: "012234" },
  { keySuffixes: "013245" },
  { keySuffixes: "102345" },
  { op: kv.Op.Lock, isRaw: false },
  { uuid: "short" },
  { secondChunkOffset: CHUNK_PAIRS + 1 },
  { keyBytes: 8193 },
  { valueBytes: 8 << 20 },
];
const CALL_US = 60_000_000;

export const isReadyForUpload = (node: Node): boolean =>
  node.machine.state?.safePoint !== undefined &&
  replicasOf(node).every(({ raft }) => !raft.transfer);

/** Returns the check of the replicas, for when they have converged. */
export function upload(stores: Stores, prefix: Key, fault: (node: Node) => void): () => void {
  const { random, pd, world } = stores;
  const kind = pick(random, ["malformed", "undisturbed", "disturbed", "disturbed"]);
  const plan: Plan = {
    ...VALID,
    commitVersion: issueTimestamp(pd, stores.timeUs),
    isRaw: below(random, 3) === 0,
    ...(kind === "malformed" && pick(random, DEFECTS)),
  };
  const { commitVersion, isRaw } = plan;
  const keys = Array.from(plan.keySuffixes, (end) => Key(`${prefix}/${end}`.padEnd(plan.keyBytes)));
  // Another client may write this key, which lies in the uploaded range.
  const register = new Register(Key(`${prefix}/4`));
  const node = register.leaderIn(stores)!;
  const replica = register.replicaOn(node)!;
  const { machine } = node;
  const { incarnation } = machine;
  const check = (holds: boolean, problem: string): void =>
    stores.verify(node, "ingestion", holds, `${problem} the ${kind}${isRaw ? " raw" : ""} upload`);
  let hasOtherWrite = false;
  let usesTables = false;
  const write = (): void => register.write(stores, node, () => (hasOtherWrite = true));
  if (kind === "undisturbed" && below(random, 3) === 0) write();
  stores.settle();
  /** Runs the stores until the leader answers or restarts. Returns whether it has accepted. */
  const send = (chunk: "first" | "second"): boolean => {
    const call = chunkCall(plan, keys, chunk, contextOf(replica));
    const answers: kv.ImportResponse[] = [];
    stores.request(node, call, ({ response }) => answers.push(response as kv.ImportResponse));
    const untilUs = stores.timeUs + CALL_US;
    while (!answers[0] && machine.incarnation === incarnation && !world.checks.violation) {
      check(stores.timeUs < untilUs, "does not answer");
      const { jobs } = machine.state!.imports;
      usesTables ||= jobs.some((job) => job.type === "ingest" && job.tables?.phase === "proposed");
      if (stores.dueUs <= stores.timeUs) stores.settle(1);
      else stores.tick(stores.timeUs + TICK_US);
      if (kind === "disturbed" && below(random, 10) === 0)
        pick(random, [fault, fault, write])(node);
    }
    return answers[0]?.error === "" && answers[0].regionError === undefined;
  };
  const isAcknowledged = send("first") && send("second");
  const now = register.replicaOn(node);
  const hasSameRegionAndTerm =
    now?.region === replica.region && now.raft.term === replica.raft.term;
  if (kind === "undisturbed" && hasSameRegionAndTerm) {
    check(isAcknowledged, "refuses");
    const mustUseTables =
      isRaw || (machine.config.ingestBytes! < plan.valueBytes && !hasOtherWrite);
    check(usesTables === mustUseTables, `uses ${usesTables ? "tables" : "the log"} for`);
  }
  if (kind === "malformed") check(!isAcknowledged, "accepts");
  return () => {
    for (const { machine: other } of stores.nodes.filter((one) => register.replicaOn(one))) {
      const data = view(other.state!, other.watched);
      const stored = keys.map((key) => (isRaw ? key : versionKey(encodeKey(key), commitVersion)));
      const { length } = stored.filter((key) => data.get(isRaw ? "default" : "write", key));
      const isRight = isAcknowledged
        ? length === keys.length
        : kind !== "malformed" || length === 0;
      check(isRight, `leaves ${length} pairs on ${other.name} after`);
    }
  };
}

function chunkCall(
  plan: Plan,
  allKeys: readonly Key[],
  chunk: "first" | "second",
  context: kv.Context,
): TikvCall {
  const { uuid, op, commitVersion } = plan;
  const last = chunk === "second";
  const keys = last ? allKeys.slice(CHUNK_PAIRS) : allKeys.slice(0, CHUNK_PAIRS);
  const offset = last ? plan.secondChunkOffset : 0;
  const fields = { context, upload: kv.UploadChunk.make({ uuid, offset, last }), commitVersion };
  const value = new Uint8Array(plan.valueBytes);
  if (plan.isRaw) {
    const pairs = keys.map((key) => kv.KvPair.make({ key, value }));
    return { method: "RawBatchPut", request: kv.RawBatchPutRequest.make({ ...fields, pairs }) };
  }
  const mutations = keys.map((key) => kv.Mutation.make({ op, key, value }));
  return { method: "KvImport", request: kv.ImportRequest.make({ ...fields, mutations }) };
}
