/** Planted bugs in what applications of TiKV's own clients rely on. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "JuiceFS", tier: 1, scenarios: ["swarm-transactions"] });

export const OTHER_CLIENT_BUGS: readonly PlantedBug[] = [
  bug("J01", "the built-in collector passes a client that runs its own GC", {
    file: "engine/placement/calls/client-gc.ts",
    find: "if (until >= expiresAt) return;",
    replace: "if (until >= 0) return;",
  }),
  bug("J02", "a store enforces a safe point before clients can know it", {
    file: "engine/store/gc/grace.ts",
    find: "const due = isValid ? announced.points : undefined;",
    replace: "const due = isValid ? announced.points : latest;",
  }),
  bug("J03", "a region that is too large for one reply can never be scanned", {
    file: "engine/store/split/large-scans.ts",
    find: "if (replica === undefined) continue;",
    replace: "if (replica === undefined || limitBytes > 0) continue;",
  }),
];
