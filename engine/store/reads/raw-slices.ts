/** Raw reads, one slice at a time. */
import { EMPTY_KEY } from "../../base/bytes.ts";
import { answerRead, batchGet, batchScan, type RawRead, rawScan } from "../../raw/request.ts";
import {
  afterStop,
  boundsOf,
  type Position,
  type Slice,
  type SliceInput,
  sliceOfKeys,
  START,
} from "./slice.ts";
import type { KvView } from "../../storage/view.ts";

/** `records` is the view of `input` without its budget. */
export function rawSlice(call: RawRead, input: SliceInput, records: KvView): Slice {
  const { at, snapshot } = input;
  const view = { data: input.view, records, mode: snapshot.mode, nowSeconds: snapshot.nowSeconds };
  const bounds = boundsOf(input);
  const { method, request } = call;
  switch (method) {
    case "RawBatchGet":
      return sliceOfKeys(input, at.keys ?? request.keys, (keys) => ({
        method,
        response: batchGet(keys, request.cf, view),
      }));
    case "RawScan": {
      const response = rawScan({ ...request, limit: request.limit - at.count }, view, bounds);
      const next = afterStop(input, response.kvs.length, request.reverse);
      return { fragment: { method, response }, next };
    }
    case "RawBatchScan": {
      // A range without an end reaches to the start of the next one.
      const endKey = request.ranges[at.index + 1]?.startKey ?? EMPTY_KEY;
      const ranges = request.ranges
        .slice(at.index, at.index + 1)
        .map((range) => (range.endKey === EMPTY_KEY ? { ...range, endKey } : range));
      const eachLimit = request.eachLimit - at.count;
      const response = batchScan({ ...request, ranges, eachLimit }, view, bounds);
      const next = afterStop(input, response.kvs.length, request.reverse);
      return { fragment: { method, response }, next: next ?? nextRange(at, request.ranges.length) };
    }
    case "RawChecksum": {
      const ranges = request.ranges.slice(at.index, at.index + 1);
      const fragment = answerRead({ method, request: { ...request, ranges } }, view, bounds);
      return { fragment, next: afterStop(input, 0, false) ?? nextRange(at, request.ranges.length) };
    }
    default:
      return { fragment: answerRead(call, view, bounds), next: undefined };
  }
}

const nextRange = ({ index }: Position, count: number): Position | undefined =>
  index + 1 < count ? { ...START, index: index + 1 } : undefined;
