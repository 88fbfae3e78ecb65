/** Reads that reach a store between two of its steps, through each path that reads versions. */
import { inRange, type Key, keyAfter, keyToBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { orderedInt } from "../../../engine/coprocessor/codec/table-keys.ts";
import { RequestType } from "../../../engine/coprocessor/handler.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import type { Response } from "../../../engine/protocol/gen/coprocessor.ts";
import type * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { ExecType, Executor } from "../../../engine/protocol/gen/tipb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { isLeader } from "../../../engine/raft/query.ts";
import { containsKey, isInitialized } from "../../../engine/region/descriptor.ts";
import { countOutcome } from "../../checkers/history.ts";
import { safeTsIn } from "../../checkers/published-resolved-ts.ts";
import { serve } from "../../kernel/machines/machine.ts";
import type { Outcome } from "../../kernel/world.ts";
import { storeCall } from "../../workloads/protocol/store-round.ts";
import {
  decodeResult,
  encodePlan,
  indexScan,
  rowsOf,
  tableScan,
} from "../../workloads/table/plans.ts";
import { decodeRow } from "../../workloads/table/schema.ts";
import { issueTimestamp, regionAt } from "../raft/placement.ts";
import { replicasOf } from "../raft/stores.ts";
import type { Story } from "./story.ts";

export const READERS = ["get", "batch get", "scan", "reverse scan"] as const;
export const QUERIES = ["table scan", "reverse table scan", "point query", "index lookup"] as const;
export type Reader = (typeof READERS)[number] | (typeof QUERIES)[number];

/** Each row has one index entry, which never changes. */
export const indexKey = ({ table }: Story, id: number): Key =>
  `t${orderedInt(table)}_i${orderedInt(1)}\x03${orderedInt(0)}\x03${orderedInt(id)}` as Key;

/** Like a client that has asked about every lock, it names the transactions that have committed. */
export function probe(story: Story, reader: Reader): void {
  const { world, cluster, keys: all } = story;
  const { pd, nodes } = cluster.stores;
  const key = story.oneOf(all);
  const stored = encodeKey(reader === "index lookup" ? indexKey(story, 0) : key);
  const node =
    (!story.oneIn(3) && cluster.leaderOf(regionAt(pd, stored)?.id)) || story.oneOf(nodes);
  const { machine } = node;
  const replica = replicasOf(node).find(
    ({ region }) => isInitialized(region) && containsKey(region, stored),
  );
  if (replica === undefined) return;
  const { region, peer } = replica;
  const writes = all.flatMap((one) => story.writesOf(one));
  const safeTs = safeTsIn(machine.state!, replica);
  const staleRead = safeTs > story.timestamps[0]! && story.oneIn(3);
  const older = writes.length > 0 && story.oneIn(6) && story.oneOf(writes).commitTs - 1n;
  const ts = staleRead
    ? safeTs
    : older || (story.oneIn(3) ? pd.lastTs : issueTimestamp(pd, world.timeUs));
  const known = story.oneIn(4) ? [] : writes;
  const route: Partial<kv.Context> = {
    regionId: region.id,
    regionEpoch: region.regionEpoch,
    peer,
    staleRead,
    replicaRead: !staleRead && !isLeader(replica.raft),
    committedLocks: known.filter(({ commitTs }) => commitTs <= ts).map(({ startTs }) => startTs),
    resolvedLocks: known.filter(({ commitTs }) => commitTs > ts).map(({ startTs }) => startTs),
  };
  const held = all.filter((one) => containsKey(region, encodeKey(one)));
  const isPoint = reader === "get" || reader === "point query";
  const some = isPoint || held.length === 0 ? [key] : story.someOf(held);
  const [start, end] = [some[0]!, keyAfter(some.at(-1)!)];
  const keys = reader === "batch get" ? some : all.filter((one) => inRange(one, start, end));
  const what = `a ${staleRead ? "stale " : ""}${reader} on ${machine.name}`;
  const answered = (outcome: Outcome): void => {
    const response = (outcome.type === "reply" ? outcome.reply.response : {}) as Partial<
      kv.GetResponse & kv.ScanResponse & Response
    >;
    const { regionError, error, locked, otherError, data } = response;
    const fails = outcome.type !== "reply" || (regionError ?? error ?? locked) || otherError;
    countOutcome(world, "part", reader, fails ? "refused" : "ok");
    // The version archive is compared with the replies of the other readers.
    if (!fails && data !== undefined)
      noteRows(story, what, ts, data, reader === "index lookup" ? [] : keys);
  };
  const request = requestOf(story, reader, keys, ts, route);
  const owner = { type: "callback", answered, isLocal: true } as const;
  const call = { id: 0, request, from: machine.node, to: machine, owner, over: false };
  serve(world, machine, { ...call, ticket: undefined });
}

function requestOf(
  story: Story,
  reader: Reader,
  keys: readonly Key[],
  version: bigint,
  route: Partial<kv.Context>,
): TikvCall {
  const [start, end] = [keys[0]!, keyAfter(keys.at(-1)!)];
  const scan = (fields: Partial<kv.ScanRequest>): TikvCall =>
    storeCall("KvScan", { ...fields, context: {}, version, limit: 100 }, route);
  const query = (data: Uint8Array, from: Key, to: Key): TikvCall => {
    const fields = { tp: RequestType.Query, data, startTs: version };
    return storeCall("Coprocessor", { ...fields, ranges: [{ start: from, end: to }] }, route);
  };
  if (reader === "get") return storeCall("KvGet", { key: start, version }, route);
  if (reader === "batch get") return storeCall("KvBatchGet", { keys, version }, route);
  if (reader === "scan") return scan({ startKey: start, endKey: end });
  if (reader === "reverse scan") return scan({ startKey: end, endKey: start, reverse: true });
  const rows = tableScan(reader === "reverse table scan", story.table);
  if (reader !== "index lookup")
    return query(encodePlan([rows], 3), start, prefixEnd(keys.at(-1)!));
  const executors = [indexScan(), rows, Executor.make({ tp: ExecType.TypeIndexLookUp })];
  const intermediateOutputChannels = [{ executorIdx: 2, outputOffsets: [1] }];
  const plan = encodePlan(executors, 3, { intermediateOutputChannels });
  return query(plan, indexKey(story, 0), indexKey(story, story.keys.length));
}

/** A key of `covered` without a row is absent. An index lookup may leave any row to its client. */
function noteRows(
  story: Story,
  what: string,
  ts: bigint,
  data: Uint8Array,
  covered: readonly Key[],
): void {
  const rows = rowsOf(decodeResult(data), 3);
  for (const [id, key] of story.keys.entries()) {
    const found = rows.filter((row) => row[0] === id).join(" ");
    if (found === "" && !covered.includes(key)) continue;
    const rowOf = (value: string): string =>
      decodeRow(keyToBytes(key), keyToBytes(value as Key)).join();
    story.noteRead(what, key, ts, (value) => found === (value === undefined ? "" : rowOf(value)));
  }
}
