/** Which group runs each test file, and how long the file may take. */

/** `npm test` runs the group `quick`. A flag such as `--cluster` selects another one. */
export type Group = "quick" | "medium" | "slow" | "seeds" | "cluster" | "browser" | "tidb";

/**
 * The paths of each group, without `.test.ts`. A path that ends with a slash is a folder, and the
 * longest match decides. A file without a match is quick, like those of Raft, MVCC and storage.
 */
export const PATHS: Readonly<Record<Group, readonly string[]>> = {
  // The main guarantees of the folders that other groups run.
  quick: [
    "backup/format",
    "backup/round-trip",
    "client/hermitage",
    "client/lost-updates",
    "client/raw",
    "client/serializable",
    "client/transactions",
    "client/typed",
    "client/watch",
    "embedded/durability",
    "embedded/exit",
    "placement/catalog",
    "placement/oracle",
    "placement/safe-point",
    "sim/linearizability",
    "store/crash",
    "store/recovery",
    "store/store",
    "store/transactions",
  ],
  // The runtime, the tools and the outer parts of the engine. They too run on every system.
  medium: [
    "br/",
    "chaos/",
    "build",
    "ci",
    "coprocessor/",
    "disk/",
    "fuzz/",
    "harness",
    "histories/",
    "objects/",
    "planted/",
    "runtime/",
    "service/",
    "shards",
    "storage/lsm/",
  ],
  // Tests of the libraries, the commands and the manual. Many of them run in real time.
  slow: [
    "backup/",
    "bench/",
    "client/",
    "docs/programs",
    "docs/service",
    "docs/sessions",
    "embedded/",
    "live/",
    "mutation/",
    "plugins/",
    "protocol/codec",
    "protocol/generated",
    "runtime/campaign-processes",
    "runtime/cli",
    "runtime/command-tree",
    "runtime/ctl",
    "runtime/ctl-serving",
    "runtime/ctl-scheduling",
    "runtime/dashboard",
    "runtime/debug-signal",
    "runtime/durable-files",
    "runtime/lost-store",
    "runtime/playground",
    "runtime/sim-workers",
    "runtime/starting-store",
    "runtime/update-script",
    "sim/never-run",
    "simulation/",
    "specification/recipes",
    "stress",
    "upgrade/",
    "web/",
  ],
  // Whole nodes in virtual time, which CI runs at a low priority.
  seeds: [
    "applications/",
    "client/services/",
    "coprocessor/scan",
    "explore/",
    "placement/",
    "planted/canaries",
    "sim/",
    "simulation/guide",
    "store/",
  ],
  cluster: ["cluster/", "systems/uses"],
  browser: ["web/dashboard", "web/live", "web/live-work", "web/picture"],
  tidb: ["tidb/"],
};

export const GROUPS = Object.keys(PATHS) as readonly Group[];

/**
 * Long series of whole runs in the group `seeds`. `--ci` and `--release` leave them to the check
 * `batches`, which selects them with `--long`.
 */
export const LONG: readonly string[] = [
  "applications/applications",
  "sim/coverage",
  "sim/overload",
  "store/failover/bounds",
];

/**
 * The files that `--ci` leaves to the release check. They take much CPU time or need large
 * programs, and changes rarely break them.
 */
export const RELEASE_ONLY: readonly string[] = [
  // `client/call-costs` runs one of these bursts, and smaller ones of every kind.
  "client/large-bursts",
  // Deployment, other programs, and upgrades from the releases between the oldest and the newest.
  "cluster/containers",
  "cluster/deploy",
  "cluster/deploy-update",
  "cluster/h2spec",
  "cluster/juicefs",
  "cluster/pd-ctl",
  "cluster/upgrade-chaos",
  "cluster/upgrade-others",
  "cluster/zones",
  "systems/uses",
  // `upgrade/directories` opens a cluster and an embedded database of every release.
  "upgrade/clusters",
  "upgrade/directories-others",
  // Several processes on an embedded database. `cluster/embedded-starts` runs in CI.
  "cluster/embedded-takeovers",
  "embedded/shared",
  "embedded/tool-timeout",
  // Pages.
  "cluster/dashboard",
  "live/",
  "sim/timeline",
  "web/",
  // The simulator's commands, campaigns and debugger.
  "cluster/sim-files",
  "mutation/",
  "runtime/campaign-processes",
  "runtime/sim-workers",
  "sim/cli",
  "sim/cost",
  "sim/debug/",
  "sim/never-run",
  "sim/recorded",
  "upgrade/schedules",
  // The simulator's own options and reach, and examples.
  "applications/example",
  "explore/small",
  "sim/rare-states",
  "sim/schedule",
  "sim/slow-work",
  "sim/supported-options",
  "sim/swarm-features",
  // Whole uses with real processes, whose parts have tests in CI.
  "cluster/application-data",
  "cluster/chaos",
  "cluster/client-input",
  "cluster/ctl",
  "cluster/point-in-time",
  "cluster/recover-pd",
  "cluster/tenants",
  "cluster/unsafe-recovery",
  "embedded/short-runs",
  "runtime/ctl-serving",
  "runtime/debug-signal",
  "runtime/lost-member",
  // The benchmarks' own code.
  "bench/features",
  // Series of whole runs.
  "sim/regressions",
];

/** The real time that one file may take. */
export const TIMEOUT_SECONDS: Readonly<Record<Group, number>> = {
  quick: 300,
  medium: 300,
  slow: 900,
  seeds: 4200,
  cluster: 900,
  browser: 600,
  tidb: 7200,
};

export const matches = (path: string, name: string): boolean =>
  path.endsWith("/") ? name.startsWith(path) : name === path;

export const isReleaseOnly = (name: string): boolean =>
  RELEASE_ONLY.some((path) => matches(path, name));

export const isLong = (name: string): boolean => LONG.some((path) => matches(path, name));

export function groupOf(name: string): Group {
  let [found, longest]: [Group, number] = ["quick", 0];
  for (const group of GROUPS)
    for (const path of PATHS[group])
      if (matches(path, name) && path.length > longest) [found, longest] = [group, path.length];
  return found;
}
