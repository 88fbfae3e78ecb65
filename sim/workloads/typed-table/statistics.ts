/** ANALYZE and checksum requests, with models of their results. */
import { equalBytes, hex, type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { crc64 } from "../../../engine/base/checksum.ts";
import { decodePlan, RequestType } from "../../../engine/coprocessor/handler.ts";
import * as tipb from "../../../engine/protocol/gen/tipb.ts";
import type { PagedQuery } from "../table/checks.ts";
import { between, pick, type Random } from "../../base/random.ts";
import { Column, COLUMNS } from "./domains.ts";
import { datumOf, IDS, INDEX_RANGE, indexedDatum, type Row, type TypedTable } from "./schema.ts";

const UNPAGED = { descending: false, pageRows: 0 };

export function analyzeTable(random: Random, table: TypedTable): PagedQuery {
  const sampleSize = pick(random, [0, 3]);
  const colReq = tipb.AnalyzeColumnsReq.make({
    sampleSize,
    sampleRate: 1,
    sketchSize: IDS,
    columnsInfo: table.columns,
    primaryColumnIds: table.primaryColumnIds,
    columnGroups: [{ columnOffsets: [Column.Indexed, Column.Id] }],
  });
  const isSampleOf = (row: Row, sample: tipb.RowSample): boolean =>
    Object.values(Column).every((i) =>
      equalBytes(sample.row[i]!, datumOf(row[i]!, COLUMNS[i]!.type)),
    );
  return {
    ...UNPAGED,
    kind: "table statistics",
    type: RequestType.Analyze,
    ranges: [{ start: table.keyOf(0), end: table.keyOf(IDS) }],
    plan: tipb.AnalyzeReq.encode(
      tipb.AnalyzeReq.make({ tp: tipb.AnalyzeType.TypeFullSampling, colReq }),
    ),
    compare(data, pairs) {
      const rows = pairs.map(({ row }) => row);
      const { count, nullCounts, samples, fmSketch } = decodePlan(
        tipb.AnalyzeColumnsResp,
        data,
      ).rowCollector!;
      const sampled = rows.filter((row) => samples.some((sample) => isSampleOf(row, sample)));
      const wanted = Math.min(sampleSize || IDS, rows.length);
      const strings = new Set(rows.filter((row) => row[Column.Indexed] !== null).map(indexedDatum));
      return {
        found: [
          `${count} rows, ${samples.length} samples of ${sampled.length} rows`,
          `NULLs ${nullCounts.join()}`,
          `distinct ${fmSketch[Column.Indexed]?.hashset.length},${fmSketch.at(-1)?.hashset.length}`,
        ],
        expected: [
          `${rows.length} rows, ${wanted} samples of ${wanted} rows`,
          `NULLs ${COLUMNS.map((_, i) => rows.filter((row) => row[i] === null).length).join()},0`,
          `distinct ${strings.size},${rows.length}`,
        ],
      };
    },
  };
}

export function analyzeIndex(random: Random): PagedQuery {
  const [bucketSize, topNSize] = [between(random, 1, 4), between(random, 1, 3)];
  const idxReq = tipb.AnalyzeIndexReq.make({ bucketSize, topNSize, numColumns: 1, sketchSize: 4 });
  return {
    ...UNPAGED,
    kind: "index statistics",
    type: RequestType.Analyze,
    ranges: [INDEX_RANGE],
    plan: tipb.AnalyzeReq.encode(tipb.AnalyzeReq.make({ tp: tipb.AnalyzeType.TypeIndex, idxReq })),
    compare(data, pairs) {
      const { hist, cms } = decodePlan(tipb.AnalyzeIndexResp, data);
      const { buckets, ndv } = hist!;
      const values = pairs.map(({ row }) => indexedDatum(row) as Key);
      const countOf = (value: Key): number => values.filter((one) => one === value).length;
      const distinct = [...new Set(values)].sort((a, b) => countOf(b) - countOf(a));
      return {
        found: [
          `${buckets.at(-1)?.count ?? 0} entries, ${ndv} distinct`,
          ...cms!.topN.map((top) => `${top.count} times ${hex(top.data)}`),
          ...buckets.map(({ count, repeats }) => `bucket ${count},${repeats}`),
        ],
        expected: [
          `${values.length} entries, ${distinct.length} distinct`,
          ...distinct.slice(0, topNSize).map((value) => `${countOf(value)} times ${hex(value)}`),
          ...buckets
            .slice(0, bucketSize)
            .map(
              ({ upperBound: last }) => `bucket ${values.lastIndexOf(last) + 1},${countOf(last)}`,
            ),
        ],
      };
    },
  };
}

export function checksum(random: Random, table: TypedTable): PagedQuery {
  const rule = pick(random, [undefined, { oldPrefix: "old" as Key, newPrefix: "t" as Key }]);
  return {
    ...UNPAGED,
    kind: "a checksum",
    type: RequestType.Checksum,
    ranges: [{ start: INDEX_RANGE.start, end: table.keyOf(IDS) }],
    plan: tipb.ChecksumRequest.encode(tipb.ChecksumRequest.make({ rule })),
    compare(data, pairs) {
      const result = decodePlan(tipb.ChecksumResponse, data);
      const texts = pairs.map(({ key, value }) => (rule?.oldPrefix ?? "t") + key.slice(1) + value);
      const sum = texts.reduce((all, text) => all ^ crc64(keyToBytes(text as Key)), 0n);
      return {
        found: [`${result.checksum} of ${result.totalKvs} pairs, ${result.totalBytes} bytes`],
        expected: [`${sum} of ${texts.length} pairs, ${texts.join("").length} bytes`],
      };
    },
  };
}
