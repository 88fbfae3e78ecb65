/**
 * Wrong answers and stalls of release 0.4.0 that belong to no other list, and wrong refusals of
 * releases.
 */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "Rutile 0.4.0", tier: 1, scenarios: ["outages"] });

export const RELEASED_BUGS: readonly PlantedBug[] = [
  bug("I01", "deleteRange deletes although it has an option that it ignores", {
    scenarios: ["specification"],
    file: "client/core/txn/delete-range.ts",
    find: 'refuseIgnored("deleteRange", options, DELETE_RANGE_RULES);',
    replace: "void refuseIgnored;",
    also: [
      {
        file: "client/core/options.ts",
        find: 'NARROWING.has(name) && "start" in rules',
        replace: "NARROWING.size === 0",
      },
    ],
  }),
  bug("I02", "deleteRange repeats a whole batch after a conflict, so steady writers starve it", {
    scenarios: ["specification"],
    file: "client/core/txn/delete-range.ts",
    find: "transact(listAndDelete, { ...options, attempts: 1 })",
    replace: "transact(listAndDelete, options)",
    also: [
      {
        file: "client/core/txn/delete-range.ts",
        find: "if (!mayPass(error)) throw error;",
        replace: "if (!mayPass(error) || listed !== undefined) throw error;",
      },
    ],
  }),
  bug("I03", "a serializable transaction commits after a value that it scanned alone has expired", {
    file: "client/core/commit/serializable.ts",
    find: "if (isOneKey(range)) this.#scanned.add(range.start);",
    replace: "",
  }),
  bug("I04", "a leader with a hung disk and one cut link never hands over", {
    file: "engine/raft/transfer.ts",
    find: "configuration.voters.length > 2 &&",
    replace: "configuration.voters.length < 0 &&",
    also: [
      {
        file: "engine/placement/schedule/schedulers/evict.ts",
        find: "one.id !== failed",
        replace: "one.id !== failed || one.id > 0",
      },
    ],
  }),
  bug("I05", "a leader whose reads hang keeps its regions", {
    file: "engine/store/load/health.ts",
    find: "health.read, oldestRead(waiters), runningMs)",
    replace: "health.read, oldestRead(waiters), 0)",
  }),
  bug("I06", "a store with a failed disk keeps its clients", {
    file: "engine/store/admission/errors.ts",
    find: "notLeader: NotLeader.make() }",
    replace: "notLeader: void NotLeader }",
  }),
  bug("I07", "the client waits for a frozen store although another one leads", {
    file: "client/core/routing/slow-calls.ts",
    find: "if (direct !== undefined) return",
    replace: "if (direct !== null) return",
  }),
  bug("I08", "a watch that begins during an outage gives up after 20 s", {
    file: "client/core/feed/first-position.ts",
    find: "timeoutMs ?? Infinity",
    replace: "timeoutMs ?? TIMEOUT_MS",
    also: [
      {
        file: "client/core/feed/watch.ts",
        find: "outlastsOutage: true",
        replace: "outlastsOutage: false",
      },
    ],
  }),
  bug("I09", "an oracle that is ahead of its clock runs at half speed", {
    file: "engine/placement/oracle/time-estimate.ts",
    find: "Math.min(movedMs, elapsedMs) * SLEW",
    replace: "Math.min(movedMs, elapsedMs) * SLEW * 1000",
  }),
  bug("I11", "old clients are refused while the cluster can still be rolled back", {
    source: "a refusal before its feature level",
    scenarios: ["rolling-upgrade"],
    file: "engine/service/oldest-client.ts",
    find: 'allows(level(), "oldest_client")',
    replace: 'allows(level() + 1, "oldest_client")',
  }),
];
