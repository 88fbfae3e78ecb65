/** Bugs in what a mechanism leaves behind, and in its effect on progress and on other clients. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "docs/design/placement.md", tier: 1, scenarios: ["scheduler"] });

export const GUARANTEE_BUGS: readonly PlantedBug[] = [
  bug("GU1", "admission gives all priorities the same share", {
    source: "docs/design/requests.md",
    scenarios: ["admission"],
    file: "engine/service/admission/queue.ts",
    find: "const PRIORITY_WEIGHT = 8;",
    replace: "const PRIORITY_WEIGHT = 1;",
  }),
  bug("GU2", "a flow counts its finished scans as running", {
    source: "docs/design/requests.md",
    scenarios: ["request-path"],
    file: "engine/service/admission/turn-budget.ts",
    find: "flow.scans += change;",
    replace: "flow.scans += Math.max(change, 0);",
  }),
  bug("GU3", "a raw write keeps its region's permit", {
    source: "docs/design/requests.md",
    scenarios: ["connections"],
    file: "client/core/routing/write-fence.ts",
    find: "      if (write.admittedTo !== undefined) this.#permits.release(write.admittedTo);\n    }",
    replace: "    }",
  }),
  bug("GU4", "a raw write does not wait for an earlier one of its key", {
    source: "docs/design/requests.md",
    scenarios: ["raw-writes"],
    file: "client/core/raw/ordered-writes.ts",
    find: "    if (held === undefined) {\n",
    replace:
      "    if (held === undefined && backoff.signal) return this.#send(backoff, cf, change);\n    if (held === undefined) {\n",
  }),
  bug("GU5", "a queued raw write passes an earlier range deletion", {
    source: "docs/design/requests.md",
    scenarios: ["raw-writes"],
    file: "client/core/raw/write-queues.ts",
    find: "else if (write.place < limit) ready.push(write);",
    replace: "else if (write.place < limit || ready.length > 0) ready.push(write);",
  }),
  bug("GU6", "a split by load separates the head of a queue from its tail", {
    scenarios: ["store-load"],
    file: "engine/store/load/histogram.ts",
    find: "isKept.fill(false, i, tail);",
    replace: "isKept.fill(true, i, tail);",
  }),
  bug("GU7", "PD offers splits to a store that is not saturated", {
    file: "engine/placement/schedule/schedulers/load-splits.ts",
    find: "!stats.isSaturated || ",
    replace: "",
  }),
  bug("GU8", "a new voter joins before the one that it replaces leaves", {
    file: "engine/placement/schedule/checkers/rule-checker.ts",
    find: "return { goal: withoutVotes(goal, fit, [old]), old };",
    replace: "return { goal, old };",
  }),
  bug("GU9", "a repair names a new voter that it has not added", {
    file: "engine/placement/schedule/operators/operator.ts",
    find: 'if (peerOn(info, store) === undefined) steps.push({ type: "add_learner", store });',
    replace:
      'if (peerOn(info, store) === undefined && info.downPeers.length === 0) steps.push({ type: "add_learner", store });',
  }),
  bug("GU10", "PD's oracle follows an unconfirmed commit by more than a day", {
    file: "engine/placement/recovery/old-copies.ts",
    find: "const MAX_UNCONFIRMED_MS = 24 * 3_600_000;",
    replace: "const MAX_UNCONFIRMED_MS = Infinity;",
  }),
  bug("GU11", "a local read is served while PD is behind the store's commits", {
    scenarios: ["damaged-exports"],
    file: "engine/store/local-reader.ts",
    find: "if (isOracleBehind(state)) return undefined;",
    replace: "if (isOracleBehind(state) && state.safePoint === undefined) return undefined;",
  }),
  bug("GU12", "an export gives up at a log batch that is damaged and flushed", {
    source: "docs/design/storage.md",
    scenarios: ["damaged-exports"],
    file: "engine/storage/log/intact-batches.ts",
    find: 'if (frame.type !== "frame") continue;',
    replace: 'if (frame.type !== "frame") return undefined;',
  }),
  bug("GU13", "a pass of verification leaves out every other table", {
    source: "docs/design/regions.md",
    scenarios: ["latent-damage"],
    file: "engine/store/verification/pass.ts",
    find: "verifying.end : number + 1);",
    replace: "verifying.end : number + 2);",
  }),
  bug("GU14", "a store forgets that a replica waits for its repair", {
    source: "docs/design/regions.md",
    scenarios: ["latent-damage"],
    file: "engine/store/verification/repair.ts",
    find: 'stage: "receiving", term, dueAt',
    replace: 'stage: "done", term, dueAt',
  }),
  bug("GU15", "a repair demotes the leader for a sole voter that no longer reaches PD", {
    file: "engine/placement/schedule/operators/progress.ts",
    find: "step.voters.some((store) => !arrangementOf(info).voters.includes(store)) &&",
    replace: "",
  }),
  bug("GU16", "a commit forgets its deferred prewrites when a region changes", {
    source: "docs/design/requests.md",
    scenarios: ["transaction-stories"],
    file: "client/core/commit/commit.ts",
    find: "rest = [...moved, ...this.#unsent];",
    replace: "rest = moved.length > 0 ? moved : this.#unsent;",
  }),
  bug("GU17", "a read within a scanned range replaces that range in the read set", {
    source: "docs/design/transactions.md",
    scenarios: ["transaction-stories"],
    file: "client/core/commit/read-set.ts",
    find: "this.#log.push(key);",
    replace:
      "if (this.#added.slice(-1).some((last) => covers(last, { start: key, end: keyAfter(key) }))) this.#added.pop();\nthis.#log.push(key);",
  }),
  bug("GU18", "a starting store skips the newer commits of a memtable", {
    scenarios: ["raft-groups"],
    file: "engine/store/timestamps/stored-commits.ts",
    find: "suffix >= newest) continue;",
    replace: "suffix <= newest) continue;",
  }),
  bug("GU19", "the local reader returns the first part of a batch get", {
    source: "docs/design/requests.md",
    scenarios: ["direct-calls"],
    file: "engine/store/local-reader.ts",
    find: 'return hasMore && (call.method !== "KvScan" || pairs.length === 0)',
    replace: "return hasMore && pairs.length === 0",
  }),
  bug("GU20", "a follower waits for its repair although its leader is silent", {
    source: "docs/design/regions.md",
    scenarios: ["latent-damage"],
    file: "engine/store/verification/repair.ts",
    find: "if (hasLiveLeader(raft, now) && raft.term === repairs.term && now < endsAt) return;",
    replace: "if (raft.term === repairs.term && now < endsAt) return;",
  }),
  bug("GU21", "the waiting raw writes of a key go one at a time", {
    source: "docs/design/requests.md",
    scenarios: ["raw-writes"],
    file: "client/core/raw/change.ts",
    find: "    count = outcomes.length;\n",
    replace: "    count = outcomes.length;\n    break;\n",
  }),
  bug("GU22", "a region with a surplus voter keeps the one that is down", {
    file: "engine/placement/schedule/checkers/full-stores.ts",
    find: "Number(isDown(info, a)) - Number(isDown(info, b))",
    replace: "Number(isDown(info, b)) - Number(isDown(info, a))",
  }),
  bug("GU23", "PD offers splits to stores that share busy cores", {
    file: "engine/placement/schedule/schedulers/load-splits.ts",
    find: "statsOf(context, store)?.lacksIdleCore !== true &&",
    replace: "",
  }),
  bug("GU24", "a store asks for cores although one key saturates it", {
    scenarios: ["store-load"],
    file: "engine/store/load/idle-cores.ts",
    find: "&& !hasHotspot",
    replace: "&& (!hasHotspot || turn.load.window.hotspots.length > 0)",
  }),
];
