/** ANALYZE requests of statistics version 2, and the analysis of an index or a common handle. */
import { EMPTY_KEY, keyFromRange } from "../../base/bytes.ts";
import type { Request } from "../../protocol/gen/coprocessor.ts";
import {
  type AnalyzeIndexReq,
  AnalyzeIndexResp,
  AnalyzeReq,
  AnalyzeType,
  AnalyzeTypeName,
  type CMSketchTopN,
} from "../../protocol/gen/tipb.ts";
import { ENTRY_WORK } from "../../storage/read-budget.ts";
import { skipDatums } from "../codec/datum.ts";
import { HANDLE_AT, INDEX_DATUMS_AT } from "../codec/table-keys.ts";
import { Least } from "../executors/least.ts";
import { reject } from "../failure.ts";
import { decodePlan, type Environment, type Handler } from "../handler.ts";
import { type Meter, sizeOf } from "../meter.ts";
import { Scanner } from "../scan/scanner.ts";
import { DistinctSketch, hashBytes } from "./distinct.ts";
import { HistogramBuilder } from "./histogram.ts";
import { TableAnalysis } from "./table.ts";

export function analyze(
  { data, ranges }: Request,
  environment: Environment,
  meter: Meter,
): Handler {
  const { tp, colReq, idxReq } = decodePlan(AnalyzeReq, data, meter);
  if (tp === AnalyzeType.TypeFullSampling)
    return new TableAnalysis(
      colReq ?? reject("ANALYZE names no columns"),
      ranges,
      environment,
      meter,
    );
  const isOfKeys = tp === AnalyzeType.TypeIndex || tp === AnalyzeType.TypeCommonHandle;
  if (!isOfKeys || idxReq === undefined)
    reject(`ANALYZE ${AnalyzeTypeName(tp)} is not supported: use tidb_analyze_version = 2`);
  const scanner = new Scanner(environment, ranges, {
    keyOnly: true,
    needCommitTs: false,
    descending: false,
  });
  return analyzeKeys(
    idxReq,
    scanner,
    tp === AnalyzeType.TypeIndex ? INDEX_DATUMS_AT : HANDLE_AT,
    meter,
  );
}

const byFrequency = (a: CMSketchTopN, b: CMSketchTopN): number =>
  b.count - a.count || (a.data < b.data ? -1 : 1);

function analyzeKeys(
  plan: AnalyzeIndexReq,
  scanner: Scanner,
  datumsAt: number,
  meter: Meter,
): Handler {
  const histogram = new HistogramBuilder(plan.bucketSize);
  const sketch = new DistinctSketch(plan.sketchSize, meter);
  const frequent = new Least(plan.topNSize, byFrequency);
  let run = { data: EMPTY_KEY, count: 0 };
  let runs = 0;
  let count = 0;

  function endRun(): void {
    if (run.count === 0) return;
    if (runs++ < Math.max(plan.bucketSize, plan.topNSize)) meter.hold(3 * sizeOf(run.data));
    histogram.add(run.data, run.count);
    if (frequent.admits(run)) frequent.add(run);
  }

  return {
    scanner,
    rowWork: ENTRY_WORK,
    consume(): undefined {
      const { keys, keyOffsets } = scanner.pairs;
      for (let row = 0; row < scanner.pairs.count; row++, count++) {
        const start = keyOffsets[row]! + datumsAt;
        const end = skipDatums(keys.bytes, start, keyOffsets[row + 1]!, plan.numColumns);
        const data = keyFromRange(keys.bytes, start, end);
        if (data !== run.data) {
          endRun();
          run = { data, count: 0 };
          sketch.add(hashBytes(keys.bytes, start, end));
        }
        run.count += 1;
      }
    },
    finish() {
      endRun();
      return AnalyzeIndexResp.encode({
        hist: histogram.toMessage(),
        // Version 2 reads the frequent values, and not the counters.
        cms: { rows: [], topN: frequent.items.toSorted(byFrequency) },
        collector: { nullCount: 0, count, fmSketch: sketch.toMessage() },
      });
    },
  };
}
