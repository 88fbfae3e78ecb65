/** Planted bugs in what applications of TiKV's own clients rely on. */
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
  source: "JuiceFS",
  tier: 1,
  edits: [{ file: `${file}.ts`, find, replace }],
  scenarios: ["swarm-transactions"],
});

export const OTHER_CLIENT_BUGS: readonly PlantedBug[] = [
  bug(
    "J01",
    "the built-in collector passes a client that runs its own GC",
    "engine/placement/calls/client-gc",
    "if (until >= expiresAt) return;",
    "if (until >= 0) return;",
  ),
  bug(
    "J02",
    "a store enforces a safe point before clients can know it",
    "engine/store/gc/grace",
    "const due = isValid ? announced.points : undefined;",
    "const due = isValid ? announced.points : latest;",
  ),
  bug(
    "J03",
    "a region that is too large for one reply can never be scanned",
    "engine/store/split/large-scans",
    "if (replica === undefined) continue;",
    "if (replica === undefined || limitBytes > 0) continue;",
  ),
];
