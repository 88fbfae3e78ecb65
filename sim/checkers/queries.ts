/**
 * A coprocessor query returns what its model computes from a later `KvScan` at the same timestamp.
 * The scan comes later so that it shows any commit that the query should have seen or prevented.
 */
import type { KeyRange } from "../../engine/base/range.ts";
import type { World } from "../model.ts";
import type { Row } from "../workloads/table/schema.ts";
import { type ClientOperation, passed, violated } from "./verdict.ts";

type Rows = readonly (readonly number[])[];

export interface TableQuery {
  readonly kind: string;
  /** An encoded `DAGRequest`, whose rows have `width` columns. */
  readonly plan: Uint8Array;
  readonly width: number;
  readonly ranges: readonly KeyRange[];
  readonly descending: boolean;
  /** 0 for no paging. */
  readonly pageRows: number;
  /** Combines the rows of all regions and pages, as TiDB would. */
  readonly merge: (rows: Rows) => Rows;
  readonly model: (table: readonly Row[]) => Rows;
}

export function checkQuery(
  world: World,
  operation: ClientOperation,
  query: TableQuery,
  returned: Rows,
  table: readonly Row[],
): void {
  const [found, expected] = [query.merge(returned).join(" "), query.model(table).join(" ")];
  if (found === expected) return passed(world, "queries");
  const text = `a query for ${query.kind} returns [${found}]; a scan at its timestamp gives [${expected}]`;
  violated(world, "queries", text, { nodes: [operation.client], operations: [operation] });
}
