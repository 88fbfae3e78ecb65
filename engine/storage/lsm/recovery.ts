/** Builds the LSM state at startup, from the manifest and the directory listing. */
import { debtOf } from "./compaction/debt.ts";
import type { Facts } from "./manifest/edit.ts";
import type { ManifestFile } from "./manifest/manifest.ts";
import { emptyTree } from "./state.ts";
import type { TreeState } from "./state.ts";
import type { LsmConfig } from "./config.ts";
import type { TableDamage } from "../table/types.ts";

/** The table numbers that recovery has found. */
interface TablesFound {
  /** Tables that exist or are referenced. Their numbers are not reused. */
  readonly numbers: readonly number[];
  /** Unreadable tables. No compaction picks them. */
  readonly damaged: readonly TableDamage[];
}

export function recoveredTree(
  facts: Facts,
  manifest: ManifestFile | undefined,
  config: LsmConfig,
  { numbers, damaged }: TablesFound,
): TreeState {
  let { nextNumber } = facts;
  for (const number of numbers) nextNumber = Math.max(nextNumber, number + 1);
  return {
    ...emptyTree(),
    ...facts,
    nextNumber,
    staging: facts.staged,
    // The repairs at startup truncate a torn tail.
    manifest: manifest === undefined ? undefined : { ...manifest, torn: false },
    toQuarantine: facts.quarantined,
    toVerify: facts.unreadable,
    verifying: facts.verification,
    damaged: new Map(damaged.map((damage) => [damage.table, damage])),
    debt: debtOf(facts.version, config),
    settled: false,
  };
}
