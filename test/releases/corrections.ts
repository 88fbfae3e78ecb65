/** The results of releases that later builds have corrected. Any other difference is a failure. */
import { isDeepStrictEqual } from "node:util";
import type { Release } from "../../bench/released.ts";
import { type Difference, isRecord, type Observation, REFUSED } from "./transcript.ts";

export interface Correction {
  /** Those that have the wrong result. */
  readonly releases: readonly Release[];
  readonly text: string;
  readonly matches: (difference: Difference) => boolean;
}

const statusOf = ({ result }: Observation): unknown => isRecord(result) && result["status"];
const isPromised = ({ result, promised }: Observation): boolean => result === promised;

/** Whether a typed call differs only by its warning of a dropped field. */
function onlyWarnsOfField({ older, newer }: Difference): boolean {
  if (!Array.isArray(newer.result)) return false;
  const others = newer.result.filter((line) => !/^warns: .* has dropped the stored/.test(line));
  return isDeepStrictEqual(older.result, others);
}

const REDUNDANCY_CHANGES: readonly RegExp[] = [
  /^ctl config set (replication\.)?(max-replicas [1-5]|isolation-level zone)$/,
  /^ctl rule set RULES-[12]$/,
  /^ctl member remove pd1 --wait/,
];

const CORRECTIONS: readonly Correction[] = [
  {
    releases: ["0.5.0", "0.6.0"],
    text: "a valid value of a schema was refused",
    matches: ({ older, newer }) => older.result === REFUSED && isPromised(newer),
  },
  {
    releases: ["0.5.0"],
    text: "an update transformed an unchanged field again",
    matches: ({ newer }) => /^update .*scaled/.test(newer.call) && isPromised(newer),
  },
  {
    releases: ["0.6.0"],
    text: "an update stored a value that breaks a rule of its schema",
    matches: ({ newer }) =>
      newer.call.startsWith("update ") && newer.result === REFUSED && isPromised(newer),
  },
  {
    releases: ["0.5.0", "0.7.0"],
    text: "a renaming was refused, or transformed another field again",
    matches: ({ newer }) => newer.call.startsWith("rename ") && isPromised(newer),
  },
  {
    releases: ["0.5.0", "0.6.0", "0.7.0"],
    text: "a read computed a stored field again, or left out a new default",
    matches: ({ newer }) =>
      /^(read after a change|migrate by) /.test(newer.call) && isPromised(newer),
  },
  {
    releases: ["0.9.0"],
    text: "a read gave a stored value a field that is meant for new inputs",
    matches: ({ newer }) =>
      newer.call.startsWith("migrate by removal beside ") && isPromised(newer),
  },
  {
    releases: ["0.8.0"],
    text: "a read dropped a field that the input schema converts",
    matches: ({ newer }) => newer.call.startsWith("migrate by conversion ") && isPromised(newer),
  },
  {
    releases: ["0.5.0", "0.6.0", "0.7.0"],
    text: "a transform that changes its argument was refused, or applied twice",
    matches: ({ newer }) => newer.call.startsWith("transform in place ") && isPromised(newer),
  },
  {
    releases: ["0.6.0", "0.7.0"],
    text: "an instance was stored, and read as a type that its schema rejects",
    matches: ({ newer }) => newer.call.startsWith("demand an instance ") && isPromised(newer),
  },
  {
    releases: ["0.6.0"],
    text: "ctl refused a change of redundancy that keeps the quorum",
    matches: ({ older, newer }) =>
      REDUNDANCY_CHANGES.some((pattern) => pattern.test(newer.call)) &&
      statusOf(older) === 4 &&
      statusOf(newer) === 0,
  },
  {
    releases: ["0.10.0", "0.11.0"],
    text: "a write erased a field that the read before it had dropped, without a warning",
    matches: (difference) =>
      /^(put|update)/.test(difference.newer.call) && onlyWarnsOfField(difference),
  },
];

/** `version` is that of the older build. */
export const correctionOf = (version: string, difference: Difference): Correction | undefined =>
  CORRECTIONS.find(
    ({ releases, matches }) =>
      releases.includes(version as Release) &&
      difference.older.call === difference.newer.call &&
      matches(difference),
  );
