/** Bugs that no schedule shows, and the unit test that fails with each. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { testFlags } from "../flags.ts";
import type { PlantedBug } from "./bug.ts";
import { editedCode } from "./plant.ts";

/** By the bug's id: the test's file below `test/`, and a part of its title. */
export const UNIT_TESTS: ReadonlyMap<string, readonly [file: string, title: string]> = new Map([
  ["R06", ["raft/liveness", "a member of a later term answers an earlier leader"]],
  ["PF1", ["store/passing-faults", "serve again once their tables are readable"]],
  ["PF2", ["storage/tree/damage", "unreadable tables are kept"]],
  ["PF3", ["store/passing-faults", "a start refuses a wrong read"]],
  ["PF4", ["store/unsafe-recovery", "the only survivor is damaged"]],
  ["Y08", ["client/write-fence", "with a leader that returns"]],
  ["Y30", ["client/repeated-writes", "across a failover"]],
  ["Y31", ["client/repeated-writes", "across a merge"]],
  ["Y50", ["sim/client-bursts", "bursts share their lookups"]],
  ["Y51", ["sim/client-bursts", "bursts share their lookups"]],
  ["Y52", ["sim/client-bursts", "bursts share their lookups"]],
  ["Y10", ["client/outcome", "after garbage collection"]],
  ["B30", ["backup/file-uploads", "only the files that an incremental backup changes"]],
  ["B31", ["store/restore-job", "data files become the records that their rows become"]],
  ["B33", ["store/backup-files", "each long value is that of its version"]],
  ["B34", ["backup/chain-files", "decodes exactly the entries that differ"]],
  ["B35", ["backup/store-files", "files of raw data hold what a scan of its rows finds"]],
  ["B32", ["backup/file-uploads", "if a store may not read them, or finds others"]],
  ["B40", ["sim/slow-work", "wait for a store's memory"]],
  ["B41", ["sim/slow-work", "wait for a store's memory"]],
  ["E08", ["store/background-work", "the deleted jobs of a queue do not wait"]],
  ["F16", ["client/watch-delay", "a store bounds the rate of rounds"]],
  ["E07", ["store/disk-reads", "a region without writes is measured again"]],
  ["K03", ["sim/keyspace-gc", "a client's GC in a keyspace passes no lock"]],
  ["J01", ["placement/client-gc", "the collector pauses for three life times"]],
  ["J02", ["store/gc-grace", "a safe point is enforced only after"]],
  ["J03", ["store/large-scans", "a client without pages reads every pair"]],
  ["R04", ["raft/bugs", "truncating two configuration entries in two steps"]],
  ["R25", ["raft/reads", "answers a forwarded read at once under its lease"]],
  ["R10", ["raft/membership", "a joint configuration survives a crash and a snapshot"]],
  ["S15", ["storage/crash", "a batch written after recovery from a torn tail"]],
  ["S09", ["store/merge", "power loss at any write of a merge by snapshot"]],
  ["D21", ["store/unequal-timeouts", "awake: a restart with a shorter timeout"]],
  ["L04", ["store/space", "idleness flushes a large memtable only after deletes"]],
  ["L10", ["bench/idle-counts", "every message and call keeps its time"]],
  ["G03", ["storage/tree/crash", "a compaction loses its output in a range that was excised"]],
  ["B20", ["store/backup-files", "a delete that GC has removed hides the changes"]],
  ["B21", ["backup/store-files", "unless a range deletion hides some"]],
  ["B23", ["store/backup-files", "lists no changes without the base's mark"]],
  ["B24", ["store/backup-files", "each call ends after bounded work"]],
  ["B25", ["backup/follow-history", "with marks has a gap only after an undone commit"]],
  ["B26", ["backup/store-files", "replaces the files of another history"]],
  ["B22", ["backup/store-files", "removes a file that a store has written twice"]],
  ["G21", ["store/background-work", "keeps all other locks"]],
  ["G20", ["store/large-batches", "exactly the locks of open transactions exist"]],
  ["G04", ["store/bulk", "GC reads a table that has two versions of a key"]],
  ["G05", ["store/bulk", "GC reads no table without garbage"]],
  ["G06", ["storage/tree/merge", "an extraction has the values of its range"]],
  ["G07", ["store/bulk-rate", "beside clients a snapshot has the full rate"]],
  ["only-voter", ["raft/lease", "the only voter keeps its quiet period"]],
  ["unprobed-copy", ["raft/lost-data", "finds a member that got its data elsewhere"]],
  ["G08", ["sim/slow-work", "repeat no piece"]],
  ["G09", ["sim/slow-work", "repeat no piece"]],
  ["G10", ["sim/slow-work", "storage hangs"]],
  ["G30", ["store/slow-transfers", "a snapshot sends each piece once"]],
  ["G31", ["store/slow-transfers", "an ingestion sends each piece once"]],
  ["G32", ["store/delete-range", "continues after the parts that are done"]],
  ["G33", ["store/delete-range", "also deletes what was written since"]],
  ["G34", ["store/throttle", "hears the used size"]],
  ["G35", ["placement/redundancy", "replicas need what it uses"]],
  ["G36", ["client/repeated-writes", "keep their records within the limit"]],
  ["wide-snapshot", ["region/snapshot/send", "tables that wait while their region is split"]],
  ["empty-segment", ["storage/log", "a log opens if its first segment has no batch"]],
  ["whole-learners", ["raft/lost-data", "a learner that has is promoted"]],
  ["unreported-region", ["sim/unreported-regions", "lost before PD has heard of it"]],
  ["detached-leader", ["sim/internal-checks", "a leader that steps down in the same tick"]],
  ["P23", ["placement/new-members", "stores and clients find a new member"]],
  ["own-writes-by-page", ["client/own-writes", "a scan sees the writes from before its loop"]],
  ["outcome-ignored", ["client/outcome", "a call takes effect once if it succeeds"]],
  ["stale-empty-range", ["store/empty-ranges", "a write ahead of a suspended scan"]],
  ["I41", ["sim/bounds", "each bound of a table's summary"]],
  ["I42", ["sim/bounds", "admit what GC has removed"]],
  ["I43", ["sim/bounds", "the timestamps before its election"]],
  ["I44", ["sim/bounds", "a commit across splits"]],
  ["I45", ["sim/bounds", "a commit across splits"]],
  ["I46", ["sim/retries", "a store repeats a failed flush"]],
  ["T07", ["mvcc/golden", "overlaps: responses and writes"]],
  ["T10", ["mvcc/golden", "status: responses and writes"]],
  ["T14", ["mvcc/golden", "async-commit: responses and writes"]],
  ["T15", ["client/locks-met", "a secondary has fallen back to two phases"]],
  ["T17", ["mvcc/golden", "pessimistic: responses and writes"]],
  ["collected-rollback", ["mvcc/collection", "rolled back at the safe point stays so"]],
  ["T25", ["mvcc/collection", "a compaction keeps the newest delete"]],
  ["T27", ["store/max-ts", "a read from the far future is asked back once"]],
  ["F02", ["store/feed", "whose lease has expired advances no resolved ts"]],
  ["F17", ["store/wide-watch", "a write in flight"]],
  ["F18", ["store/wide-watch", "leases have expired"]],
  ["F04", ["store/feed", "applied in the step of the scan"]],
  ["V01", ["store/memory-locks", "a read in the step that applies a prewrite"]],
  ["C09", ["coprocessor/scan", "in-memory locks block leaders and followers"]],
  ["passed-lock", ["sim/false-alarms", "whose secondary is still locked"]],
  ["unchecked-tail", ["storage/table/checksum", "the CRC covers no bad read"]],
  ["staged-uploads", ["sim/false-alarms", "an abandoned upload has expired"]],
  ["N35", ["client/watch", "below feature level 3 a watch fails"]],
]);

/** Why the bug's unit test does not show it; undefined if it does. */
export async function runUnitTest(root: string, bug: PlantedBug): Promise<string | undefined> {
  const [file, title] = UNIT_TESTS.get(bug.id)!;
  const hook = join(root, "dist/test/planted/edits-hook.js");
  const args = [...testFlags(), "--import", hook, "dist/test/main.js", `${file}.test`];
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
