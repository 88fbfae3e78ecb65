/** Bugs in what a mechanism leaves behind, and in its effect on progress and on other clients. */
import type { PlantedBug } from "./bug.ts";

const bug = (
  id: string,
  name: string,
  chapter: string,
  scenario: string,
  [file, find, replace]: readonly [string, string, string],
): PlantedBug => ({
  id,
  name,
  source: `docs/design/${chapter}.md`,
  tier: 1,
  edits: [{ file: `${file}.ts`, find, replace }],
  scenarios: [scenario],
});

export const GUARANTEE_BUGS: readonly PlantedBug[] = [
  bug("GU1", "admission gives all priorities the same share", "requests", "admission", [
    "engine/service/admission/queue",
    "const PRIORITY_WEIGHT = 8;",
    "const PRIORITY_WEIGHT = 1;",
  ]),
  bug("GU2", "a flow counts its finished scans as running", "requests", "request-path", [
    "engine/service/admission/turn-budget",
    "flow.scans += change;",
    "flow.scans += Math.max(change, 0);",
  ]),
  bug("GU3", "a raw write keeps its region's permit", "requests", "connections", [
    "client/core/routing/write-fence",
    "      if (write.admittedTo !== undefined) this.#permits.release(write.admittedTo);\n    }",
    "    }",
  ]),
  bug("GU4", "a raw write does not wait for an earlier one of its key", "requests", "raw-writes", [
    "client/core/raw/ordered-writes",
    "    if (held === undefined) {\n",
    "    if (held === undefined && backoff.signal) return this.#send(backoff, cf, change);\n    if (held === undefined) {\n",
  ]),
  bug("GU5", "a queued raw write passes an earlier range deletion", "requests", "raw-writes", [
    "client/core/raw/write-queues",
    "else if (write.place < limit) ready.push(write);",
    "else if (write.place < limit || ready.length > 0) ready.push(write);",
  ]),
  bug(
    "GU6",
    "a split by load separates the head of a queue from its tail",
    "placement",
    "store-load",
    ["engine/store/load/histogram", "isKept.fill(false, i, tail);", "isKept.fill(true, i, tail);"],
  ),
  bug("GU7", "PD offers splits to a store that is not saturated", "placement", "scheduler", [
    "engine/placement/schedule/schedulers/load-splits",
    "!stats.isSaturated || ",
    "",
  ]),
  bug("GU8", "a new voter joins before the one that it replaces leaves", "placement", "scheduler", [
    "engine/placement/schedule/checkers/rule-checker",
    "return { goal: withoutVotes(goal, fit, [old]), old };",
    "return { goal, old };",
  ]),
  bug("GU9", "a repair names a new voter that it has not added", "placement", "scheduler", [
    "engine/placement/schedule/operators/operator",
    'if (peerOn(info, store) === undefined) steps.push({ type: "add_learner", store });',
    'if (peerOn(info, store) === undefined && info.downPeers.length === 0) steps.push({ type: "add_learner", store });',
  ]),
  bug(
    "GU10",
    "PD's oracle follows an unconfirmed commit by more than a day",
    "placement",
    "scheduler",
    [
      "engine/placement/recovery/old-copies",
      "const MAX_UNCONFIRMED_MS = 24 * 3_600_000;",
      "const MAX_UNCONFIRMED_MS = Infinity;",
    ],
  ),
  bug(
    "GU11",
    "a local read is served while PD is behind the store's commits",
    "placement",
    "damaged-exports",
    [
      "engine/store/local-reader",
      "if (isOracleBehind(state)) return undefined;",
      "if (isOracleBehind(state) && state.safePoint === undefined) return undefined;",
    ],
  ),
  bug(
    "GU12",
    "an export gives up at a log batch that is damaged and flushed",
    "storage",
    "damaged-exports",
    [
      "engine/storage/log/intact-batches",
      'if (frame.type !== "frame") continue;',
      'if (frame.type !== "frame") return undefined;',
    ],
  ),
  bug("GU13", "a pass of verification leaves out every other table", "regions", "latent-damage", [
    "engine/store/verification/pass",
    "verifying.end : number + 1);",
    "verifying.end : number + 2);",
  ]),
  bug("GU14", "a store forgets that a replica waits for its repair", "regions", "latent-damage", [
    "engine/store/verification/repair",
    'stage: "receiving", term, dueAt',
    'stage: "done", term, dueAt',
  ]),
  bug(
    "GU15",
    "a repair demotes the leader for a sole voter that no longer reaches PD",
    "placement",
    "scheduler",
    [
      "engine/placement/schedule/operators/progress",
      "step.voters.some((store) => !arrangementOf(info).voters.includes(store)) &&",
      "",
    ],
  ),
  bug(
    "GU16",
    "a commit forgets its deferred prewrites when a region changes",
    "requests",
    "transaction-stories",
    [
      "client/core/commit/commit",
      "rest = [...moved, ...this.#unsent];",
      "rest = moved.length > 0 ? moved : this.#unsent;",
    ],
  ),
  bug(
    "GU17",
    "a read within a scanned range replaces that range in the read set",
    "transactions",
    "transaction-stories",
    [
      "client/core/commit/read-set",
      "this.#log.push(key);",
      "if (this.#added.slice(-1).some((last) => covers(last, { start: key, end: keyAfter(key) }))) this.#added.pop();\nthis.#log.push(key);",
    ],
  ),
  bug(
    "GU18",
    "a starting store skips the newer commits of a memtable",
    "placement",
    "raft-groups",
    [
      "engine/store/timestamps/stored-commits",
      "suffix >= newest) continue;",
      "suffix <= newest) continue;",
    ],
  ),
  bug(
    "GU19",
    "the local reader returns the first part of a batch get",
    "requests",
    "direct-calls",
    [
      "engine/store/local-reader",
      'return hasMore && (call.method !== "KvScan" || pairs.length === 0)',
      "return hasMore && pairs.length === 0",
    ],
  ),
  bug(
    "GU20",
    "a follower waits for its repair although its leader is silent",
    "regions",
    "latent-damage",
    [
      "engine/store/verification/repair",
      "if (hasLiveLeader(raft, now) && raft.term === repairs.term && now < endsAt) return;",
      "if (raft.term === repairs.term && now < endsAt) return;",
    ],
  ),
  bug("GU21", "the waiting raw writes of a key go one at a time", "requests", "raw-writes", [
    "client/core/raw/change",
    "    count = outcomes.length;\n",
    "    count = outcomes.length;\n    break;\n",
  ]),
  bug(
    "GU22",
    "a region with a surplus voter keeps the one that is down",
    "placement",
    "scheduler",
    [
      "engine/placement/schedule/checkers/full-stores",
      "Number(isDown(info, a)) - Number(isDown(info, b))",
      "Number(isDown(info, b)) - Number(isDown(info, a))",
    ],
  ),
  bug("GU23", "PD offers splits to stores that share busy cores", "placement", "scheduler", [
    "engine/placement/schedule/schedulers/load-splits",
    "statsOf(context, store)?.lacksIdleCore !== true &&",
    "",
  ]),
  bug("GU24", "a store asks for cores although one key saturates it", "placement", "store-load", [
    "engine/store/load/idle-cores",
    "&& !hasHotspot",
    "&& (!hasHotspot || turn.load.window.hotspots.length > 0)",
  ]),
];
