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
  source: "design note 030",
  tier: 1,
  edits: [{ file: `engine/client/${file}.ts`, find, replace }],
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
    "locks/locking",
    "if (at === undefined) return;",
    "if (at === undefined || at > 0n) return;",
  ),
];
