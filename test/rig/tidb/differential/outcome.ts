/** What a query returned, and when two outcomes are the same. */
import type { Row } from "../../../../bench/cluster/tidb.ts";
import type { Session } from "../fixture.ts";
import type { Query } from "./queries.ts";

export interface Outcome {
  /** Exact bytes. Sorted, unless the query orders them. */
  readonly rows: readonly Row[];
  readonly error?: { readonly code: number; readonly message: string };
  /** The distinct codes, if asked for. */
  readonly warnings?: string;
}

/** Go and V8 compute transcendental functions with different rounding errors. */
const RELATIVE_TOLERANCE = 1e-12;

/** TiDB shows clients only these codes of a store, and 1105 for all others. */
const FORWARDED_CODES = new Set([1292, 1365, 1690]);
const visibleCode = (code: number): number => (FORWARDED_CODES.has(code) ? code : 1105);

/** The code, or where TiDB hides it, the message up to its first detail. */
function errorKind({ error }: Outcome): number | string | undefined {
  return error && (FORWARDED_CODES.has(error.code) ? error.code : error.message.split(/[:']/)[0]);
}

export async function execute(
  session: Session,
  sql: string,
  ordered: boolean,
  withWarnings: boolean,
): Promise<Outcome> {
  try {
    const rows = await rawRows(session, sql);
    if (!ordered) rows.sort((a, b) => (String(a) < String(b) ? -1 : 1));
    if (!withWarnings) return { rows };
    const codes = (await rawRows(session, "show warnings")).map(([, code]) =>
      visibleCode(Number(code)),
    );
    return { rows, warnings: [...new Set(codes)].sort((a, b) => a - b).join() };
  } catch (error) {
    const { errno, sqlMessage } = error as { errno: number; sqlMessage?: string };
    if (sqlMessage === undefined) throw error;
    return { rows: [], error: { code: errno, message: sqlMessage } };
  }
}

export function agree(query: Query, a: Outcome, b: Outcome): boolean {
  if (errorKind(a) !== errorKind(b) || a.warnings !== b.warnings) return false;
  return (
    a.rows.length === b.rows.length && a.rows.every((row, i) => sameRow(query, row, b.rows[i]))
  );
}

export function sameRow({ inexact }: Query, a: Row, b: Row = []): boolean {
  return a.every(
    (cell, i) => cell === b[i] || (inexact && areClose(Number(cell ?? NaN), Number(b[i] ?? NaN))),
  );
}

/** The error, or the warnings and the first rows that `other` lacks. */
export function describeOutcome(query: Query, outcome: Outcome, other: Outcome): string {
  if (outcome.error !== undefined) return `error ${outcome.error.code}: ${outcome.error.message}`;
  const rows = outcome.rows.filter((row, i) => !sameRow(query, row, other.rows[i])).slice(0, 2);
  return `${outcome.rows.length} rows ${JSON.stringify(rows)}${outcome.warnings ? `, warnings ${outcome.warnings}` : ""}`;
}

const areClose = (a: number, b: number): boolean =>
  Math.abs(a - b) <= Math.abs(b) * RELATIVE_TOLERANCE;

async function rawRows({ connection }: Session, sql: string): Promise<Row[]> {
  const [rows] = await connection.query({ sql, rowsAsArray: true, typeCast: false });
  return (rows as unknown as (Buffer | null)[][]).map((row) =>
    row.map((cell) => cell?.toString("latin1") ?? null),
  );
}
