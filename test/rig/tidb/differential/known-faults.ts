/**
 * Differences for which TiDB is at fault: its two plans do not mean the same, or its request lacks
 * what a store would need. They are consulted only after a difference, and each is counted.
 * Every rule examines the outcome, so that it hides no other wrong answer to the same query.
 */
import type { Outcome } from "./outcome.ts";
import type { Query } from "./queries.ts";

export interface Difference {
  readonly query: Query;
  readonly pushed: Outcome;
  readonly local: Outcome;
  /** The outcome of the local form, with vectorized evaluation off. */
  readonly byRow: Outcome;
  /** Whether another local query gives the pushed outcome. `inexact` compares numbers by value. */
  readonly matches: (local: string, inexact?: boolean) => Promise<boolean>;
}

type Rule = (difference: Difference) => boolean | Promise<boolean>;

const fails = ({ error }: Outcome, message: RegExp): boolean => message.test(error?.message ?? "");

/** Whether `a` has the rows of `b`, but for NULLs in place of some values. */
function hasMoreNulls(a: Outcome, b: Outcome): boolean {
  if (a.rows.length === 0 || a.rows.length !== b.rows.length) return false;
  return a.rows.every((row, i) => row.every((cell, k) => cell === null || cell === b.rows[i]![k]));
}

const withoutZeroFractions = (outcome: Outcome): string =>
  JSON.stringify(outcome).replace(/(:\d\d)\.0+"/g, '$1"');

/** Shortens only the dates without month and day. */
const withoutZeroClocks = (outcome: Outcome): string =>
  JSON.stringify(outcome).replace(/-00-00 00:00:00(\.0+)?"/g, '-00-00"');

/** For a grouped query, whose second column is COUNT(*). */
const countedRows = ({ rows }: Outcome): number =>
  rows.reduce((sum, row) => sum + Number(row[1]), 0);

const YEAR_SUM = /(sum|avg)\((cast\(\w+ as year\))\)/;
/** The column in the list of those that the local form fetches. */
const FETCHED_0900_BIN = /(from \(select [\w, ]*)(c_utf8mb4_0900_bin)/;
const INVALID_BOUND =
  /where c_timestamp3? (\S+) '(?:2024-\d\d-00|2024-03-10 02|2024-10-06 02)[^']*'/;

const FAULTS: Readonly<Record<string, Rule>> = {
  // ORDER BY a column and a vector distance. No request is sent.
  "TiDB fails to plan the query": ({ pushed }) => fails(pushed, /^Can't find column/),

  // Invalid bytes are a warning in CAST and an error elsewhere, but both arrive as `from_binary`.
  "the request does not say that a conversion from binary is explicit": ({ query, pushed }) =>
    fails(pushed, /^Cannot convert string .* from binary/s) && query.pushed.includes(" as char"),

  // TiDB prints the seconds as "1e-07" or "-0" and cannot parse that. MySQL returns the time.
  // HOUR and the like turn that error into NULL.
  "TiDB's MAKETIME fails on tiny seconds": ({ query, pushed, local, byRow }) =>
    [local, byRow].some((one) => fails(one, /time value: '-?\d+:\d+:(-0|[\d.]+e-\d+)'/)) ||
    (/(hour|minute|second)\((ifnull\(|coalesce\()?maketime\(/.test(query.pushed) &&
      hasMoreNulls(local, pushed)),

  // It asks the integer signature of IF or COALESCE for a string, and reports an internal error.
  "TiDB cannot read a function of BIT values as a string": ({ query, local }) =>
    fails(local, /valString\(\) should never be called/) && query.pushed.includes("c_bit"),

  // The error escapes with its placeholders. Any other invalid date is NULL with a warning.
  "TiDB's DATE_ADD fails on a decimal date beyond 64 bits": ({ query, local }) =>
    fails(local, /%s value is out of range/) && query.pushed.includes("interval"),

  // The cast returns any integer but declares four digits, and only the local plan clips to them.
  "TiDB clips a cast to YEAR in a sum": ({ query, matches }) =>
    YEAR_SUM.test(query.local) &&
    matches(query.local.replace(YEAR_SUM, "$1(cast(cast($2 as signed) as decimal(65, 30)))"), true),

  // Its group key holds each value's own scale, so 0.00 and 0.000 are two groups. In the pushed
  // plan they are one, as in MySQL.
  "TiDB groups equal decimals of different scales apart": ({ query, pushed, local }) =>
    /group by .*(coalesce|ifnull|if|case)\b.*c_(dec|money|wide|whole)/.test(query.pushed) &&
    pushed.rows.length < local.rows.length &&
    countedRows(pushed) === countedRows(local),

  // It prints the infinite sum as 0.
  "TiDB ignores the overflow of a sum of doubles": ({ pushed, local }) =>
    fails(pushed, /^DOUBLE value is out of range in 'sum'/) &&
    local.rows.some((row) => row[2] === "0"),

  // A copy of this collator is the binary one, in which `_` matches a byte.
  "TiDB's LIKE counts bytes in utf8mb4_0900_bin": ({ query, matches }) =>
    /0900_bin.* like '[^']*_/.test(query.pushed) &&
    matches(query.local.replace(FETCHED_0900_BIN, "$1concat($2 collate utf8mb4_bin) $2")),

  // 2^63 - 1 minutes become -60 seconds. The store returns NULL, as for any date out of range.
  "TiDB's intervals wrap around at 64 bits": ({ query, pushed, local }) =>
    /interval \+ .*(c_(u?big|whole|dec|wide|float|u?double|numeral|json)|\d{16}|e\d\d|~|<<).* (second|week|quarter|[a-z]+_[a-z]+)\)/.test(
      query.pushed,
    ) && hasMoreNulls(pushed, local),

  // A zero date, or a TIME from a number with a date, keeps the precision of the argument.
  "TiDB's cast to a time ignores the declared precision": ({ query, pushed, local }) =>
    (/ as (date)?time/.test(query.pushed) &&
      withoutZeroFractions(pushed) === withoutZeroFractions(local)) ||
    withoutZeroClocks(pushed) === withoutZeroClocks(local),

  // A bound such as '2024-02-00' has no UTC value. TiDB encodes it as a key below all others, so
  // it scans the whole index or nothing.
  "an index range on TIMESTAMP has an invalid bound": ({ query, matches }) => {
    const [comparison, operator] = INVALID_BOUND.exec(query.pushed) ?? [];
    if (comparison === undefined) return false;
    const scansAll = operator === ">=" || operator === "!=";
    return matches(query.local.replace(comparison, `where ${scansAll}`));
  },
};

export async function knownFault(difference: Difference): Promise<string | undefined> {
  for (const [name, applies] of Object.entries(FAULTS)) if (await applies(difference)) return name;
  return undefined;
}
