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

const FAULTS: Readonly<Record<string, (difference: Difference) => boolean>> = {
  // ORDER BY a column and a vector distance. No request is sent.
  "TiDB fails to plan the query": ({ pushed }) => fails(pushed, /^Can't find column/),

  // Invalid bytes are a warning in CAST and an error elsewhere, but both arrive as `from_binary`.
  "the request does not say that a conversion from binary is explicit": ({ query, pushed }) =>
    fails(pushed, /^Cannot convert string .* from binary/s) && query.pushed.includes(" as char"),

  // A bound such as '2024-02-00' has no UTC value, so TiDB scans another range than it compares.
  "an index range on TIMESTAMP has an invalid bound": ({ query }) =>
    /where c_timestamp3? \S+ '(2024-\d\d-00|2024-03-10 02|2024-10-06 02)/.test(query.pushed),
};

export const knownFault = (difference: Difference): string | undefined =>
  Object.entries(FAULTS).find(([, applies]) => applies(difference))?.[0];
