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
    scenarios: ["mvcc-storage", "encryption"],
  },
  {
    id: "Z12",
    name: "after a start, the log continues where its torn tail was cut, with the same key stream",
    source: "the rule of counter mode",
    tier: 1,
    edits: [
      {
        file: "engine/storage/open.ts",
        find: "segmentLevel: CLOSED_SEGMENT",
        replace: "segmentLevel: state.log.segmentLevel || CLOSED_SEGMENT",
      },
      {
        file: "engine/storage/encryption/layer.ts",
        find: 'return key === undefined ? "io_error" : this.#remember(file, { key, iv: header.iv });',
        replace: `if (key === undefined) return "io_error";
          this.#streams.set(file, { key, iv: header.iv });
          return this.#remember(file, { key, iv: header.iv });`,
      },
    ],
    scenarios: ["encryption"],
  },
  {
    id: "Z13",
    name: "the log's preallocated zeros are encrypted, which stores the key stream of later batches",
    source: "the rule of counter mode",
    tier: 1,
    edits: [
      {
        file: "engine/storage/encryption/layer.ts",
        find: "const isPadding = at !== undefined && isZeros(operation.bytes);",
        replace: "const isPadding = at === 0 && isZeros(operation.bytes);",
      },
    ],
    scenarios: ["mvcc-storage", "encryption"],
  },
];
