/**
 * Differences for which TiDB is at fault: its two plans do not mean the same, or its request lacks
 * what a store would need. They are consulted only after a difference, and each is counted.
 */
import type { Outcome } from "./outcome.ts";
import type { Query } from "./queries.ts";

export interface Difference {
  readonly query: Query;
  readonly pushed: Outcome;
  readonly local: Outcome;
  /** Of the local form, with vectorized evaluation off. */
  readonly byRow: Outcome;
}

const fails = ({ error }: Outcome, message: RegExp): boolean => message.test(error?.message ?? "");

function differsOnlyByNulls({ pushed, local }: Difference): boolean {
  if (pushed.rows.length === 0 || pushed.rows.length !== local.rows.length) return false;
  return pushed.rows.every((row, i) =>
    row.every((cell, k) => cell === null || cell === local.rows[i]![k]),
  );
}

const withoutZeroFractions = (outcome: Outcome): string =>
  JSON.stringify(outcome).replace(/(:\d\d)\.0+"/g, '$1"');

const FAULTS: Readonly<Record<string, (difference: Difference) => boolean>> = {
  // ORDER BY a column and a vector distance. No request is sent.
  "TiDB fails to plan the query": ({ pushed }) => fails(pushed, /^Can't find column/),

  // Invalid bytes are a warning in CAST and an error elsewhere, but both arrive as `from_binary`.
  "the request does not say that a conversion from binary is explicit": ({ query, pushed }) =>
    fails(pushed, /^Cannot convert string .* from binary/s) && query.pushed.includes(" as char"),

  // TiDB prints the seconds as "1e-07" or "-0" and cannot parse that. MySQL returns the time.
  "TiDB's MAKETIME fails on tiny seconds": ({ local }) =>
    fails(local, /time value: '-?\d+:\d+:(-0|[\d.]+e-\d+)'/),

  // The error escapes with its placeholders. Any other invalid date is NULL with a warning.
  "TiDB's DATE_ADD fails on a decimal date beyond 64 bits": ({ query, local }) =>
    fails(local, /%s value is out of range/) && query.pushed.includes("interval"),

  // The cast returns any integer but declares four digits, and only the local plan clips to them.
  "TiDB clips a cast to YEAR in a sum": ({ query }) =>
    /(sum|avg)\(cast\(\w+ as year/.test(query.pushed),

  // It prints the infinite sum as 0.
  "TiDB ignores the overflow of a sum of doubles": ({ pushed, local }) =>
    fails(pushed, /^DOUBLE value is out of range in 'sum'/) &&
    local.rows.some((row) => row[2] === "0"),

  // A copy of this collator is the binary one, in which `_` matches a byte.
  "TiDB's LIKE counts bytes in utf8mb4_0900_bin": ({ query }) =>
    /0900_bin.* like '[^']*_/.test(query.pushed),

  // 2^63 - 1 minutes become -60 seconds. The store returns NULL, as for any date out of range.
  "TiDB's intervals wrap around at 64 bits": (difference) =>
    /interval \+ .*(c_(u?big|whole|dec|wide|float|u?double|numeral|json)|\d{16}|e\d\d|~|<<).* (week|quarter|[a-z]+_[a-z]+)\)/.test(
      difference.query.pushed,
    ) && differsOnlyByNulls(difference),

  // A zero date, or a TIME from a number with a date, keeps the precision of the argument.
  "TiDB's cast to a time ignores the declared precision": ({ query, pushed, local }) =>
    / as (date)?time/.test(query.pushed) &&
    withoutZeroFractions(pushed) === withoutZeroFractions(local),

  // A bound such as '2024-02-00' has no UTC value, so TiDB scans another range than it compares.
  "an index range on TIMESTAMP has an invalid bound": ({ query }) =>
    /where c_timestamp3? \S+ '(2024-\d\d-00|2024-03-10 02|2024-10-06 02)/.test(query.pushed),
};

export const knownFault = (difference: Difference): string | undefined =>
  Object.entries(FAULTS).find(([, applies]) => applies(difference))?.[0];
