/** Planted bugs of encryption at rest. */
import type { PlantedBug } from "./bug.ts";

export const ENCRYPTION_BUGS: readonly PlantedBug[] = [
  {
    id: "Z11",
    name: "a file that is created under a temporary name is not encrypted",
    source: "TiKV #7485",
    tier: 1,
    edits: [
      {
        file: "engine/storage/encryption/layer.ts",
        find: "const key = this.ring.current;",
        replace: 'const key = file.endsWith(".tmp") ? undefined : this.ring.current;',
      },
    ],
    scenarios: ["encryption"],
  },
];
