/** Bugs that no schedule shows, the reason, and the unit test that fails with each. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { TEST_FLAGS } from "../../rig/runner/flags.ts";
import type { PlantedBug } from "./bug.ts";
import { editedCode } from "./plant.ts";

/** The test's file below `test/`, and a part of its title. */
type UnitTest = readonly [file: string, title: string];

interface Group {
  readonly kind: "not of the engine" | "simulated" | "only cost" | "no schedule" | "no workload";
  readonly reason: string;
  /** By the bug's id. */
  readonly tests: Readonly<Record<string, UnitTest>>;
}

const groupsOf = (kind: Group["kind"]) => (reason: string, tests: Group["tests"]) => ({
  kind,
  reason,
  tests,
});

const outside = groupsOf("not of the engine");
const simulated = groupsOf("simulated");
const costly = groupsOf("only cost");
// A workload could reach the bugs of these two kinds, so they are gaps in the simulator.
const unkept = groupsOf("no schedule");
const unreached = groupsOf("no workload");

export const GROUPS: readonly Group[] = [
  outside("They are false alarms of the simulator's own checks and workloads.", {
    "unreported-region": ["seeds/sim/unreported-regions", "lost before PD has heard of it"],
    "detached-leader": ["seeds/sim/internal-checks", "a leader that steps down in the same tick"],
    "passed-lock": ["seeds/sim/false-alarms", "whose secondary is still locked"],
    "staged-uploads": ["seeds/sim/false-alarms", "an abandoned upload has expired"],
    "fenced-put": ["seeds/sim/version-archive", "needs no delete if its GC fence hides it"],
  }),
  unkept("A seed has found each, but its order of events is too rare to outlast a change.", {
    "replaced-promotion": ["quick/raft/membership", "a learner whose promotion was replaced"],
    "early-quarantine": ["seeds/store/wrong-input", "is not durable before an earlier split"],
    "probed-commit": ["quick/raft/quiescence", "a peer that is probed"],
    "unread-page": ["quick/storage/intact-batches", "the end is unknown if an unreadable page"],
    "ignored-split": ["seeds/placement/merge", "a split that the store ignores"],
    "displaced-entries": ["seeds/store/space", "do not displace each other"],
  }),
  unkept("The scenario `collections` makes these calls, but no failing seed is kept.", {
    IX8: ["slow/client/collection-releases", "check counts the writes that bypass"],
    IX40: ["slow/client/collection-write-costs", "a locked update writes no unchanged entry"],
    IX41: ["slow/client/collection-calls", "concurrent calls in a transaction give the results"],
    IX12: ["slow/client/collection-releases", "an interrupted build is continued"],
    IX30: ["slow/client/collection-builds", "a record that is deleted after"],
    IX31: ["slow/client/collection-builds", "a check and a repair compute"],
    IX18: ["slow/client/collection-refusals", "an unbuilt unique index refuses puts"],
    IX19: ["slow/client/collection-refusals", "a changed `of` refuses"],
    IX20: ["slow/client/collection-refusals", "a marked index answers lookups"],
    IX21: ["slow/client/collection-refusals", "a repair names its duplicates"],
    IX22: ["slow/client/collection-refusals", "nested prefixes are refused"],
    IX50: ["slow/client/collection-functions", "a small collection is compared at once"],
    IX51: [
      "slow/client/collection-functions",
      "does not commit after an index has been registered",
    ],
    IX52: ["slow/client/migration-failures", "four callers write what one writes"],
    IX53: ["slow/client/migration-failures", "a duplicate that arrives after the plan"],
    IX54: ["slow/client/nested-reads", "each kind of read conflicts"],
  }),
  unkept("The scenario `range-calls` makes these calls, but no failing seed is kept.", {
    IX15: ["slow/client/range-calls", "a count fetches no keys"],
    "count-passes-locks": ["slow/client/range-calls", "only the lock is stored"],
    "batch-misses-rollback": ["seeds/store/blind-batches", "its own rollback"],
    "count-skips-lock": ["slow/client/range-calls", "only the lock is stored"],
    "range-misses-commit": ["slow/client/range-calls", "a write after the count of a chunk"],
  }),
  unkept("The scenario `protocol-transactions` makes these calls, but no failing seed is kept.", {
    V02: ["seeds/store/other-kind", "only in the log"],
    V03: ["seeds/store/other-kind", "looks like a version"],
    V04: ["seeds/store/other-kind", "many slices"],
  }),
  simulated("The test runs seeds of a changed scenario, which a schedule cannot name.", {
    Y50: ["seeds/sim/client-bursts", "bursts share their lookups"],
    Y51: ["seeds/sim/client-bursts", "bursts share their lookups"],
    Y52: ["seeds/sim/client-bursts", "bursts share their lookups"],
    Y70: ["long/sim/overload", "a measured spike"],
    Y71: ["long/sim/overload", "a measured spike"],
    B40: ["release/seeds/sim/slow-work", "wait for a store's memory"],
    B41: ["release/seeds/sim/slow-work", "wait for a store's memory"],
    G08: ["release/seeds/sim/slow-work", "repeat no piece"],
    G09: ["release/seeds/sim/slow-work", "repeat no piece"],
    G10: ["release/seeds/sim/slow-work", "storage hangs"],
    K03: ["seeds/sim/keyspace-gc", "a client's GC in a keyspace passes no lock"],
  }),
  simulated("The test runs generated writers under generated faults, with `rutile/sim`.", {
    IX4: ["slow/proptest/collection-laws", "the three laws hold"],
  }),
  simulated("The test explores all states of a small group.", {
    LS1: ["release/seeds/explore/small", "all states of earlier-start"],
    LS2: ["release/seeds/explore/small", "all states of earlier-start"],
  }),
  costly("Results stay right. A failover or a read is slower, or idle regions wake.", {
    Y53: ["slow/client/health", "one aborted call finds the successor"],
    Y54: ["slow/client/health", "the probes of pd1:1 end"],
    Y55: ["slow/client/health", "avoid a slow follower"],
    "lagging-successor": ["quick/raft/successor", "the voter that has entries in flight"],
    L10: ["slow/bench/idle-counts", "every message and call keeps its time"],
  }),
  costly("Results stay right. Garbage stays longer, or a size is out of date.", {
    E07: ["seeds/store/disk-reads", "a region without writes is measured again"],
    E08: ["seeds/store/background-work", "the deleted jobs of a queue do not wait"],
    G05: ["seeds/store/bulk", "GC reads no table without garbage"],
    L04: ["seeds/store/space", "idleness flushes a large memtable only after deletes"],
  }),
  costly("Results stay right. Work is repeated, takes longer steps or is needless.", {
    G30: ["seeds/store/slow-transfers", "a snapshot sends each piece once"],
    G31: ["seeds/store/slow-transfers", "an ingestion sends each piece once"],
    G32: ["seeds/store/delete-range", "continues after the parts that are done"],
    B24: ["seeds/store/backup-files", "each call ends after bounded work"],
    HR1: ["seeds/store/load", "it makes no split that is turned off"],
  }),
  unkept("A check of every run has a rule for it, but no failing seed is kept.", {
    H11: ["seeds/placement/nodes", "a slow disk"],
    H12: ["seeds/sim/scheduler-rest", "a store that stops is told"],
    H13: ["seeds/store/drain", "the store that PD ranks best"],
    H14: ["seeds/placement/leader-priority", "an equal priority"],
    P40: ["seeds/placement/routes", "a restart of a lone member"],
    P41: ["seeds/placement/routes", "a member without a leader"],
    P42: ["seeds/placement/routes", "waits for the new region of a split"],
    P43: ["seeds/store/sizes", "the borders of splits by size"],
    G07: ["seeds/store/bulk-rate", "beside clients a snapshot has the full rate"],
    I42: ["seeds/sim/bounds", "admit what GC has removed"],
    I44: ["seeds/sim/bounds", "a commit across splits"],
    I46: ["seeds/sim/retries", "a store repeats a failed flush"],
    CN2: ["slow/client/connections", "leads to a follower of PD"],
    CN4: ["slow/client/connections", "share a stream to the wrong store"],
  }),
  unkept("A scenario makes these calls and judges them, but the seeds that were tried pass.", {
    B21: ["slow/backup/store-files", "unless a range deletion hides some"],
    B31: ["seeds/store/restore-job", "data files become the records that their rows become"],
    Y57: ["slow/client/shared-writes", "does not overwrite its caller's next one"],
    Y58: ["slow/client/shared-writes", "does not overwrite its caller's next one"],
    Y59: ["slow/client/shared-writes", "that was applied takes effect once"],
    Y60: ["slow/client/shared-writes", "a refused write fails alone"],
    T07: ["quick/mvcc/golden", "overlaps: responses and writes"],
    T17: ["quick/mvcc/golden", "pessimistic: responses and writes"],
    C09: ["seeds/coprocessor/scan", "in-memory locks block leaders and followers"],
    V01: ["seeds/store/memory-locks", "a read in the step that applies a prewrite"],
    P31: ["seeds/placement/joint-moves", "a removal waits while the next quorum"],
    GU15: ["seeds/placement/joint-moves", "a leader is not demoted for a remaining voter"],
  }),
  unreached("It needs backups of two clusters whose histories have diverged.", {
    B23: ["seeds/store/backup-files", "lists no changes without the base's mark"],
    B25: ["slow/backup/follow-history", "with marks has a gap only after an undone commit"],
    B26: ["slow/backup/store-files", "replaces the files of another history"],
  }),
  unreached("It needs a duplicate or foreign data file, or a backup of raw values that expire.", {
    B22: ["slow/backup/store-files", "removes a file that a store has written twice"],
    B32: ["slow/backup/file-uploads", "if a store may not read them, or finds others"],
    B35: ["slow/backup/store-files", "files of raw data hold what a scan of its rows finds"],
  }),
  unreached("It needs a read fault at one moment of a start, a repair or an unsafe recovery.", {
    PF1: ["seeds/store/passing-faults", "serve again once their tables are readable"],
    PF3: ["seeds/store/passing-faults", "a start refuses a wrong read"],
    PF4: ["seeds/store/unsafe-recovery", "the only survivor is damaged"],
    PF5: ["seeds/store/passing-faults", "a start refuses a wrong read"],
  }),
  unreached("Only one variant of the scenario `outages` has a client that skips keys.", {
    P45: ["seeds/placement/safe-lookups", "a follower refuses a lookup or a timestamp only once"],
    P46: ["seeds/placement/safe-lookups", "a reconnection ends at the answering member"],
    P47: ["seeds/placement/safe-lookups", "a client without the trait is passed on"],
    P48: ["seeds/placement/safe-lookups", "a lookup that cannot succeed gets a route"],
    P49: ["seeds/placement/safe-lookups", "the address of a store that is down"],
    P50: ["seeds/placement/safe-lookups", "a member that has just restarted"],
  }),
  unreached("The model of that client keeps no route or address, and judges only lookups.", {
    P51: ["seeds/store/leader-transfer", "a follower names a dead leader to all clients but"],
    P52: ["seeds/placement/safe-lookups", "a follower refuses a lookup or a timestamp only once"],
    P53: ["seeds/placement/safe-lookups", "only a transactional client is kept from a region"],
    P54: ["seeds/placement/safe-lookups", "a member that stops takes no new client"],
    P55: ["seeds/placement/safe-lookups", "has kept the stand-in's address"],
  }),
  unreached("It needs one order of elections, membership changes, restarts and lost data.", {
    R06: ["quick/raft/liveness", "a member of a later term answers an earlier leader"],
    R04: ["quick/raft/bugs", "truncating two configuration entries in two steps"],
    R10: ["quick/raft/membership", "a joint configuration survives a crash and a snapshot"],
    P44: ["seeds/sim/liveness", "gets the other store as its second"],
    "only-voter": ["quick/raft/lease", "the only voter keeps its quiet period"],
    "unprobed-copy": ["quick/raft/lost-data", "finds a member that got its data elsewhere"],
    "whole-learners": ["quick/raft/lost-data", "a learner that has is promoted"],
    D21: ["seeds/store/unequal-timeouts", "awake: a restart with a shorter timeout"],
    P23: ["seeds/placement/new-members", "stores and clients find a new member"],
  }),
  unreached("It needs a crash or a split at one step of a snapshot or of a log's creation.", {
    S09: ["seeds/store/merge", "power loss at any write of a merge by snapshot"],
    "wide-snapshot": ["quick/region/snapshot/send", "tables that wait while their region is split"],
    "empty-segment": ["quick/storage/log", "a log opens if its first segment has no batch"],
  }),
  unreached("It needs a read or a resolved ts within one step of a write or of a lease's end.", {
    "direct-scan": ["seeds/store/local-reader", "it does not pass the in-memory lock"],
    F02: ["seeds/store/feed", "whose lease has expired advances no resolved ts"],
    F04: ["seeds/store/feed", "applied in the step of the scan"],
    F16: ["slow/client/watch-delay", "a store bounds the rate of rounds"],
    F17: ["seeds/store/wide-watch", "a write in flight"],
    F18: ["seeds/store/wide-watch", "leases have expired"],
  }),
  unreached("It needs one pattern of timeouts, cancellations or repeats during an overload.", {
    Y72: ["seeds/client/services/admission", "drops the waiting commands"],
    Y73: ["medium/service/hidden-deadlines", "successes of KvScan"],
    Y80: ["medium/service/admission-timeouts", "raw writes with a grpc-timeout"],
    Y81: ["medium/service/admission-timeouts", "whose callers repeat their expired calls"],
    Y82: ["medium/service/own-transaction", "would miss a lock"],
    Y83: ["medium/service/admission-laws", "no call of low priority fails"],
    Y84: ["slow/client/overload", "may have written"],
  }),
  unreached("It needs a client like JuiceFS: with its own GC, and scans without pages.", {
    J01: ["seeds/placement/client-gc", "the collector pauses for three life times"],
    J02: ["seeds/store/gc-grace", "a safe point is enforced only after"],
    J03: ["seeds/store/large-scans", "a client without pages reads every pair"],
  }),
  unreached("It needs a disk whose capacity is judged, or a filter that is being read.", {
    G34: ["seeds/store/throttle", "hears the used size"],
    G35: ["seeds/placement/redundancy", "replicas need what it uses"],
    G20: ["seeds/store/large-batches", "exactly the locks of open transactions exist"],
  }),
  unreached("No model of a client inserts and deletes one key in an asynchronous commit.", {
    J35: ["quick/mvcc/checked-keys", "finds all locks of an acknowledged commit"],
  }),
  unreached("It needs one unusual client: over 16 conflicts, a future read, an early watch.", {
    T58: ["slow/client/default-waits", "conflicts on ever new keys"],
    T27: ["seeds/store/max-ts", "a read from the far future is asked back once"],
    N35: ["quick/client/watch", "a watch fails before it delivers its snapshot"],
  }),
];

export const UNIT_TESTS: ReadonlyMap<string, UnitTest> = new Map(
  GROUPS.flatMap(({ tests }) => Object.entries(tests)),
);

/** Why the bug's unit test does not show it; undefined if it does. */
export async function runUnitTest(root: string, bug: PlantedBug): Promise<string | undefined> {
  const [file, title] = UNIT_TESTS.get(bug.id)!;
  const hook = join(root, "dist/test/tools/planted/edits-hook.js");
  const args = [...TEST_FLAGS, "--import", hook, "dist/test/main.js", `${file}.test`];
  const child = spawn(process.execPath, args, {
    cwd: root,
    // Not every seed of a property test shows its bug.
    env: { ...process.env, FC_SEED: "1", FC_NO_SHRINK: "1", NO_COLOR: "1", TEST_TITLE: title },
    stdio: ["pipe", "pipe", "ignore"],
  });
  child.stdin.end(JSON.stringify([...(await editedCode(root, bug))]));
  const [output] = await Promise.all([text(child.stdout), once(child, "exit")]);
  return /^ *FAIL /m.test(output) ? undefined : `"${title}" passes in ${file}`;
}
