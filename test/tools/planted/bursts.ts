/** Planted bugs in what the concurrent calls of a client share. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({
  source: "docs/design/requests.md",
  tier: 1,
  scenarios: ["swarm-transactions"],
});

export const BURST_BUGS: readonly PlantedBug[] = [
  bug("Y50", "each call of a burst searches for PD's leader", {
    file: "client/core/pd/leader-finder.ts",
    find: 'this.#searches.run(backoff, "leader", (own) => this.#search(own))',
    replace: "this.#search(backoff)",
  }),
  bug("Y51", "one caller's abort fails all calls that share its lookup", {
    file: "client/core/calls/shared-lookups.ts",
    find: "if (!concernsOnlyCaller(error)) lookup.outcome",
    replace: "lookup.outcome",
  }),
  bug("Y52", "a key that was locked in a batch reads as absent", {
    file: "client/core/writes/locking.ts",
    find: "if (at === undefined) return;",
    replace: "if (at === undefined || at > 0n) return;",
  }),
  bug("Y53", "an aborted call starts no probe of its store", {
    file: "client/core/routing/route-errors.ts",
    find: "if (isAbandoned) this.#health.suspect(route);",
    replace: "",
  }),
  bug("Y54", "an aborted call starts no probe of PD's leader", {
    file: "client/core/pd/leader-finder.ts",
    find: 'this.#probes.start("leader", (own) => this.#probe(own, endpoint));',
    replace: "",
  }),
  bug("Y55", "replica reads ignore the health of stores", {
    file: "client/core/routing/store-health.ts",
    find: "if (avoided === undefined) return true;",
    replace: "if (avoided === undefined || peer.id > 0) return true;",
  }),
  bug("Y57", "a write that leaves its shared request is not fenced", {
    file: "client/core/raw/waiting-write.ts",
    find: "this.#fencing.advance();",
    replace: "",
  }),
  bug("Y58", "a shared request is sent again with the writes that have ended", {
    file: "client/core/routing/write-fence.ts",
    find: "this.#sendOnce(remake(), send, write)",
    replace: "this.#sendOnce(call, send, write)",
  }),
  bug("Y59", "the parts of a shared request forget its lost attempt", {
    file: "client/core/raw/shared-request.ts",
    find: "await sendParts(parts, write);",
    replace: "await sendParts(parts, parent);",
  }),
  bug("Y60", "one refused write fails all that share its request", {
    file: "client/core/raw/shared-request.ts",
    find: "if (isRefused && this.#writes.size > 1) return this.#halves();",
    replace: "",
  }),
];
