/**
 * Wrong answers and stalls of release 0.4.0 that belong to no other list, and wrong refusals of
 * releases.
 */
import type { Edit, PlantedBug } from "./bug.ts";

const edit = (file: string, find: string, replace: string): Edit => ({
  file: `${file}.ts`,
  find,
  replace,
});

const bug = (id: string, name: string, scenario: string, ...edits: Edit[]): PlantedBug => ({
  id,
  name,
  source: "Rutile 0.4.0",
  tier: 1,
  edits,
  scenarios: [scenario],
});

export const RELEASED_BUGS: readonly PlantedBug[] = [
  bug(
    "I01",
    "deleteRange deletes although it has an option that it ignores",
    "specification",
    edit(
      "client/core/txn/delete-range",
      'refuseIgnored("deleteRange", options, DELETE_RANGE_RULES);',
      "void refuseIgnored;",
    ),
    edit("client/core/options", 'NARROWING.has(name) && "start" in rules', "NARROWING.size === 0"),
  ),
  bug(
    "I02",
    "deleteRange repeats a whole batch after a conflict, so steady writers starve it",
    "specification",
    edit(
      "client/core/txn/delete-range",
      "transact(listAndDelete, { ...options, attempts: 1 })",
      "transact(listAndDelete, options)",
    ),
    edit(
      "client/core/txn/delete-range",
      "if (!mayPass(error)) throw error;",
      "if (!mayPass(error) || listed !== undefined) throw error;",
    ),
  ),
  bug(
    "I03",
    "a serializable transaction commits after a value that it scanned alone has expired",
    "outages",
    edit(
      "client/core/commit/serializable",
      "if (isOneKey(range)) this.#scanned.add(range.start);",
      "",
    ),
  ),
  bug(
    "I04",
    "a leader with a hung disk and one cut link never hands over",
    "outages",
    edit(
      "engine/raft/transfer",
      "configuration.voters.length > 2 &&",
      "configuration.voters.length < 0 &&",
    ),
    edit(
      "engine/placement/schedule/schedulers/evict",
      "one.id !== failed",
      "one.id !== failed || one.id > 0",
    ),
  ),
  bug(
    "I05",
    "a leader whose reads hang keeps its regions",
    "outages",
    edit(
      "engine/store/load/health",
      "health.read, oldestRead(waiters), runningMs)",
      "health.read, oldestRead(waiters), 0)",
    ),
  ),
  bug(
    "I06",
    "a store with a failed disk keeps its clients",
    "outages",
    edit(
      "engine/store/admission/errors",
      "notLeader: NotLeader.make() }",
      "notLeader: void NotLeader }",
    ),
  ),
  bug(
    "I07",
    "the client waits for a frozen store although another one leads",
    "outages",
    edit(
      "client/core/routing/slow-calls",
      "if (direct !== undefined) return",
      "if (direct !== null) return",
    ),
  ),
  bug(
    "I08",
    "a watch that begins during an outage gives up after 20 s",
    "outages",
    edit("client/core/feed/first-position", "timeoutMs ?? Infinity", "timeoutMs ?? TIMEOUT_MS"),
    edit("client/core/feed/watch", "outlastsOutage: true", "outlastsOutage: false"),
  ),
  bug(
    "I09",
    "an oracle that is ahead of its clock runs at half speed",
    "outages",
    edit(
      "engine/placement/oracle/time-estimate",
      "Math.min(movedMs, elapsedMs) * SLEW",
      "Math.min(movedMs, elapsedMs) * SLEW * 1000",
    ),
  ),
  {
    ...bug(
      "I11",
      "old clients are refused while the cluster can still be rolled back",
      "rolling-upgrade",
      edit(
        "engine/service/oldest-client",
        'allows(level(), "oldest_client")',
        'allows(level() + 1, "oldest_client")',
      ),
    ),
    source: "a refusal before its feature level",
  },
];
