/** Transactional reads, one slice at a time. */
import { unreachable } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import { type MvccRead, refuseCall } from "../../mvcc/calls.ts";
import { countData, isCount } from "../../mvcc/command/count.ts";
import { batchGet, bufferBatchGet, get } from "../../mvcc/command/get.ts";
import { infoWithin, keyWrittenBy } from "../../mvcc/command/inspect.ts";
import { leavesRegion, scanData, scanLock } from "../../mvcc/command/scan.ts";
import { encodeKey } from "../../mvcc/keys.ts";
import { MvccReader } from "../../mvcc/read/reader.ts";
import type { ScanProgress } from "../../mvcc/read/scan.ts";
import {
  MvccGetByKeyResponse,
  MvccGetByStartTsResponse,
  MvccInfo,
} from "../../protocol/gen/kvrpcpb.ts";
import { pairCount } from "../../protocol/sizes.ts";
import {
  afterStop,
  boundsOf,
  type Position,
  type Slice,
  type SliceInput,
  sliceOfKeys,
  sortedKeys,
  START,
} from "./slice.ts";

export function mvccSlice(
  call: Exclude<MvccRead, { method: "Coprocessor" }>,
  input: SliceInput,
): Slice {
  const { at, view, budget } = input;
  const { oracleMs } = input.snapshot;
  const { method, request } = call;
  switch (method) {
    case "KvGet": {
      const { response } = get(view, request, oracleMs);
      if (budget.interrupted) return { fragment: undefined, next: at };
      return { fragment: { method, response }, next: undefined };
    }
    case "KvBatchGet":
      return sliceOfKeys(input, request.keys, (keys) => ({
        method,
        response: batchGet(view, request, keys, oracleMs).response,
      }));
    case "KvBufferBatchGet":
      return sliceOfKeys(input, at.keys ?? sortedKeys([...new Set(request.keys)]), (keys) => ({
        method,
        response: bufferBatchGet(view, request, keys).response,
      }));
    case "KvScan": {
      if (leavesRegion(request, input.snapshot.bounds))
        return { fragment: refuseCall(method, { type: "outside_region" }), next: undefined };
      const emptyRanges = { known: input.snapshot.emptyRanges ?? [], found: [] };
      const progress: ScanProgress = {
        budget,
        seen: at.seen,
        rest: undefined,
        inside: at.inside,
        emptyRanges,
      };
      const counts = input.snapshot.mayCount && isCount(request);
      const limit = (counts ? request.countLimit : request.limit) - at.count;
      const response = counts
        ? countData(view, request, boundsOf(input), limit, progress)
        : scanData(view, { ...request, limit }, boundsOf(input), progress, oracleMs).response;
      const { rest, inside, seen } = progress;
      const count = at.count + pairCount(response) + response.omitted;
      const next = rest === undefined ? undefined : { ...at, rest, inside, seen, count };
      return { fragment: { method, response }, next, emptyRanges: emptyRanges.found };
    }
    case "KvScanLock": {
      // A limit of 0 means all locks.
      const limit = request.limit === 0 ? 0 : request.limit - at.count;
      const { response } = scanLock(view, { ...request, limit }, boundsOf(input));
      const { length } = response.locks;
      const next = limit > 0 && length === limit ? undefined : afterStop(input, length, false);
      return { fragment: { method, response }, next };
    }
    case "MvccGetByKey":
    case "MvccGetByStartTs": {
      const reader = new MvccReader(view);
      const slice =
        method === "MvccGetByKey"
          ? byKey(reader, request.key, input)
          : byStartTs(reader, request.startTs, input);
      const { damage } = reader;
      if (damage === undefined) return slice;
      return { fragment: refuseCall(method, { type: "damaged", damage }), next: undefined };
    }
    default:
      return unreachable(method);
  }
}

/** The records of a key are listed in two stages: its versions, then its long values. */
export const inspectedFamily = ({ index }: Position): "write" | "default" =>
  index === 0 ? "write" : "default";

function inspect(
  reader: MvccReader,
  key: Key,
  input: SliceInput,
): [MvccInfo, Position | undefined] {
  const { at } = input;
  const info = infoWithin(reader, encodeKey(key), inspectedFamily(at), boundsOf(input));
  const nextStage = at.index === 0 ? { ...at, index: 1, rest: undefined } : undefined;
  return [info, afterStop(input, 0, false) ?? nextStage];
}

function byKey(reader: MvccReader, key: Key, input: SliceInput): Slice {
  const [info, next] = inspect(reader, key, input);
  return {
    fragment: { method: "MvccGetByKey", response: MvccGetByKeyResponse.make({ info }) },
    next,
  };
}

function byStartTs(reader: MvccReader, startTs: bigint, input: SliceInput): Slice {
  const method = "MvccGetByStartTs";
  const key = input.at.keys?.[0];
  if (key !== undefined) {
    const [info, next] = inspect(reader, key, input);
    return { fragment: { method, response: MvccGetByStartTsResponse.make({ key, info }) }, next };
  }
  const found = keyWrittenBy(reader, startTs, boundsOf(input));
  const user = found === undefined ? undefined : reader.userKey("write", found);
  return {
    fragment: { method, response: MvccGetByStartTsResponse.make({ info: MvccInfo.make() }) },
    next: user === undefined ? afterStop(input, 0, false) : { ...START, keys: [user] },
  };
}
