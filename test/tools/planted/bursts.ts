/** Planted bugs in what the concurrent calls of a client share. */
import type { PlantedBug } from "./bug.ts";

const bug = (
  id: string,
  name: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({
  id,
  name,
  source: "docs/design/requests.md",
  tier: 1,
  edits: [{ file: `client/core/${file}.ts`, find, replace }],
  scenarios: ["swarm-transactions"],
});

export const BURST_BUGS: readonly PlantedBug[] = [
  bug(
    "Y50",
    "each call of a burst searches for PD's leader",
    "pd/leader-finder",
    'this.#searches.run(backoff, "leader", (own) => this.#search(own))',
    "this.#search(backoff)",
  ),
  bug(
    "Y51",
    "one caller's abort fails all calls that share its lookup",
    "calls/shared-lookups",
    "if (!concernsOnlyCaller(error)) lookup.outcome",
    "lookup.outcome",
  ),
  bug(
    "Y52",
    "a key that was locked in a batch reads as absent",
    "writes/locking",
    "if (at === undefined) return;",
    "if (at === undefined || at > 0n) return;",
  ),
  bug(
    "Y53",
    "an aborted call starts no probe of its store",
    "routing/route-errors",
    "if (isAbandoned) this.#health.suspect(route);",
    "",
  ),
  bug(
    "Y54",
    "an aborted call starts no probe of PD's leader",
    "pd/leader-finder",
    'this.#probes.start("leader", (own) => this.#probe(own, endpoint));',
    "",
  ),
  bug(
    "Y55",
    "replica reads ignore the health of stores",
    "routing/store-health",
    "if (avoided === undefined) return true;",
    "if (avoided === undefined || peer.id > 0) return true;",
  ),
  bug(
    "Y57",
    "a write that leaves its shared request is not fenced",
    "raw/waiting-write",
    "this.#fencing.advance();",
    "",
  ),
  bug(
    "Y58",
    "a shared request is sent again with the writes that have ended",
    "routing/write-fence",
    "this.#sendOnce(remake(), send, write)",
    "this.#sendOnce(call, send, write)",
  ),
  bug(
    "Y59",
    "the parts of a shared request forget its lost attempt",
    "raw/shared-request",
    "await sendParts(parts, write);",
    "await sendParts(parts, parent);",
  ),
  bug(
    "Y60",
    "one refused write fails all that share its request",
    "raw/shared-request",
    "if (isRefused && this.#writes.size > 1) return this.#halves();",
    "",
  ),
];
