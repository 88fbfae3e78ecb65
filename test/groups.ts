/**
 * A test file's first folder is its group, which decides when it runs and how long it may take.
 * `release/GROUP/` has the files of a group that `--ci` leaves to the release check.
 */

/** The real time that one file of each group may take. */
export const TIMEOUT_SECONDS = {
  /** `npm test`: the main guarantees of every part. */
  quick: 300,
  /** The runtime, the tools and the outer parts of the engine. They too run on every system. */
  medium: 300,
  /** The libraries, the commands and the manual. Many of these tests run in real time. */
  slow: 900,
  /** Whole nodes in virtual time, which CI runs at a low priority. */
  seeds: 4200,
  /** Long series of simulations, which the check `batches` runs. */
  long: 4200,
  /** Clusters of real processes. */
  cluster: 900,
  /** TiKV's own clients on real processes. */
  "tikv-clients": 3600,
  /** The packed package in a project of its own. It needs npm's registry. */
  package: 3600,
  /** The pages in Chromium. */
  browser: 600,
  tidb: 7200,
  /** Tests that need further toolchains or systems. A check selects them by their path. */
  outside: 4200,
} as const;

export type Group = keyof typeof TIMEOUT_SECONDS;

export const GROUPS = Object.keys(TIMEOUT_SECONDS) as readonly Group[];

const RELEASE = "release/";

/** `name` is the file's path below `test/`. */
export const isReleaseOnly = (name: string): boolean => name.startsWith(RELEASE);

export function groupOf(name: string): Group {
  const folder = name.split("/")[isReleaseOnly(name) ? 1 : 0];
  const group = GROUPS.find((one) => one === folder);
  if (group === undefined)
    throw new Error(`test/${name} lies in none of the groups' folders: ${GROUPS.join(", ")}`);
  return group;
}
