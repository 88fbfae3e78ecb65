/**
 * A coprocessor query returns what its model computes from a later `KvScan` at the same timestamp.
 * The scan comes later so that it shows any commit that the query should have seen or prevented.
 */
import { inRange } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { World } from "../../kernel/world.ts";
import type { StoredPair } from "../typed-table/schema.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import type { ClientOperation } from "../../kernel/violation.ts";

export interface ScanRequest {
  /** What it asks for, in words. */
  readonly kind: string;
  /** One of `RequestType`, which says what `plan` encodes. */
  readonly type: number;
  readonly plan: Uint8Array;
  readonly ranges: readonly KeyRange[];
  readonly descending: boolean;
  /** 0 for no paging. */
  readonly pageRows: number;
}

/** One response, with the ranges that it covers. */
export interface Page {
  readonly ranges: readonly KeyRange[];
  readonly data: Uint8Array;
}

/** A request that is checked page by page. */
export interface PagedQuery extends ScanRequest {
  /** `pairs` are those of the page's ranges, in the order of the scan. */
  readonly compare: (
    data: Uint8Array,
    pairs: readonly StoredPair[],
  ) => Readonly<Record<"found" | "expected", readonly string[]>>;
}

export function checkPages(
  world: World,
  operation: ClientOperation,
  query: PagedQuery,
  pages: readonly Page[],
  table: readonly StoredPair[],
): void {
  const ordered = table.toSorted((a, b) => (a.key < b.key === query.descending ? 1 : -1));
  for (const { ranges, data } of pages) {
    const pairs = ordered.filter(({ key }) =>
      ranges.some(({ start, end }) => inRange(key, start, end)),
    );
    const { found, expected } = query.compare(data, pairs);
    const at = [...found, undefined].findIndex((line, i) => line !== expected[i]);
    if (at < 0) continue;
    const text = `a query for ${query.kind} returns [${found[at] ?? ""}] in line ${at + 1} of a page; a scan at its timestamp gives [${expected[at] ?? ""}]`;
    return violated(world, "queries", text, { nodes: [operation.client], operations: [operation] });
  }
  passed(world, "queries");
}
