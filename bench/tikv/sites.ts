/** The clusters of `tikv`, each with its data and its steps. */
import { availableParallelism } from "node:os";
import { CHECK, fromDisk, KILLING, UPDATE } from "./bulk-steps.ts";
import { calls, FAILOVER, FEED, IDLE, JOIN, type KeyStep } from "./key-steps.ts";
import { keyWorkload, LOAD, RESTART, type Rows, SPLIT } from "./key-steps.ts";
import { SQL } from "./sql-steps.ts";
import type { Workload } from "./step.ts";

export interface Site {
  readonly stores: 1 | 3;
  /** Each store's `memory-usage-limit`. */
  readonly memoryMib: number;
  /** Starts Rutile's nodes with `--stores auto`. */
  readonly usesAllCores?: boolean;
  readonly rows: number;
  readonly workload: Workload;
}

const SMALL = { api: "txn", records: "short-json" } as const;
const USUAL = { memoryMib: 2048, rows: 300_000 } as const;

const MAIN_CALLS: readonly KeyStep[] = [
  ...calls("get", 64),
  ...calls("get of 100", 16),
  ...calls("scan of 1,000", 16),
  ...calls("transfer", 64),
];

const BULK_LOAD: KeyStep = { ...LOAD, isBulk: true };
const BULK_READS = MAIN_CALLS.slice(0, 3);

/** About 5 GB. A smaller TiKV has much of its data in levels that it does not compress. */
const beyondMemory = (
  rows: number,
  data: Omit<Rows, "api">,
  ...more: readonly KeyStep[]
): Site => ({
  stores: 1,
  memoryMib: 512,
  rows,
  workload: keyWorkload({ api: "txn", ...data }, [
    BULK_LOAD,
    ...BULK_READS,
    ...more,
    UPDATE,
    CHECK,
  ]),
});

/** It takes hours, and runs only if `--sites` names it. */
export const LARGE_SITE = "50-gb";

export const SITES: Readonly<Record<string, Site>> = {
  raw: {
    ...USUAL,
    stores: 3,
    workload: keyWorkload({ ...SMALL, api: "raw" }, [
      LOAD,
      ...calls("get", 64, 1),
      ...calls("scan of 100", 16),
      ...calls("put", 64, 1),
    ]),
  },
  "three-stores": {
    ...USUAL,
    stores: 3,
    workload: keyWorkload(SMALL, [
      LOAD,
      ...MAIN_CALLS,
      ...calls("get", 1),
      ...calls("transfer", 1),
      ...calls("update in one phase", 64, 1),
      ...calls("pessimistic update", 64),
      ...calls("insert", 64),
      FEED,
      IDLE,
      RESTART,
      FAILOVER,
    ]),
  },
  "one-store": { ...USUAL, stores: 1, workload: keyWorkload(SMALL, [LOAD, ...MAIN_CALLS]) },
  "all-cores": {
    ...USUAL,
    stores: 1,
    usesAllCores: true,
    memoryMib: 1024 * Math.max(2, availableParallelism()),
    workload: keyWorkload(SMALL, [LOAD, ...calls("get of 100", 64), ...calls("transfer", 1024)]),
  },
  "1000-regions": {
    ...USUAL,
    stores: 3,
    workload: keyWorkload(SMALL, [
      LOAD,
      SPLIT,
      ...calls("GC's search of all regions for locks", 1),
      ...calls("get", 64),
      ...calls("transfer", 64),
      RESTART,
      JOIN,
    ]),
  },
  "short-json": beyondMemory(22_000_000, { records: "short-json" }),
  "long-json": beyondMemory(
    6_000_000,
    { records: "long-json", order: "random" },
    fromDisk("get", 64),
    fromDisk("scan of 1,000", 16),
  ),
  "tidb-rows": beyondMemory(26_000_000, { records: "tidb-rows" }),
  incompressible: beyondMemory(1_300_000, { records: "noise", order: "random" }),
  [LARGE_SITE]: {
    stores: 1,
    memoryMib: 2048,
    rows: 60_000_000,
    workload: keyWorkload({ api: "txn", records: "long-json" }, [
      BULK_LOAD,
      ...BULK_READS,
      KILLING,
      CHECK,
    ]),
  },
  sql: { ...USUAL, rows: 100_000, stores: 1, workload: SQL },
};
