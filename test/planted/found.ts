/**
 * Bugs that the simulator found (scenarios/regressions/README.md), with edits that undo their
 * fixes. With these, `--raise-level` can tell whether a changed schedule still shows its bug.
 */
import type { Edit, PlantedBug } from "./bug.ts";

/** `id` is the name of the schedule. */
const found = (id: string, name: string, scenario: string, edit: Edit): PlantedBug => ({
  id,
  name,
  source: "Rutile",
  tier: 3,
  edits: [edit],
  scenarios: [scenario],
});

export const FOUND_BUGS: readonly PlantedBug[] = [
  found("deaf-candidate", "a granted vote draws no new election timeout", "swarm-transactions", {
    file: "engine/raft/election.ts",
    find: 'drawTimeout(turn);\n    hold(turn, from, { type: "vote_response"',
    replace:
      'draft.electionAtMs = turn.now + draft.timeoutMs;\n    hold(turn, from, { type: "vote_response"',
  }),
  found("only-voter", "a restarted only voter elects itself at once", "rearrangements", {
    file: "engine/raft/lease.ts",
    find: "return index > state.commit || !isSoleVoter(",
    replace: "return index < 0 || !isSoleVoter(",
  }),
  found("unprobed-copy", "a leader without data probes no member that has some", "lost-quorums", {
    file: "engine/raft/snapshot.ts",
    find: "draft.dataLost ? draft.log.base : peer.matched;",
    replace: "peer.matched;",
  }),
  found("wide-snapshot", "a snapshot holds more than its region's range", "late-handovers", {
    file: "engine/region/snapshot/head.ts",
    find: "tables.every((table) => liesWithin(",
    replace: "tables.length >= 0 || tables.every((table) => liesWithin(",
  }),
];
