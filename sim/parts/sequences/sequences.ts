/**
 * The part `rare-sequences`. Each story makes a sequence of calls that random workloads hardly ever
 * make, and in which a wrong engine loses data, repeats a write or brings deleted data back.
 */
import { defaultReads } from "../../../engine/store/defaults.ts";
import type { StoreConfig } from "../../../engine/store/types.ts";
import type { Part } from "../part.ts";
import { transactionStories } from "../transactions/stories.ts";
import { backupChain } from "./backup-chain.ts";
import { lostCommit, lostRawWrite } from "./lost-answers.ts";
import { TRANSACTIONS } from "./transactions.ts";

const STORIES = [lostRawWrite, lostRawWrite, lostCommit, backupChain, backupChain, ...TRANSACTIONS];

/** With these, a few dozen keys take the paths of large transactions, scans and bursts. */
const withSmallLimits = (config: StoreConfig): StoreConfig => ({
  ...config,
  reads: { ...defaultReads(0), sliceWork: 512, stepWork: 512, resumeWork: 512 },
  region: { ...config.region, maxStoreSlots: 20, manyTombstones: 4, manyEntries: 4 },
  space: { ...config.space, checkMs: 500 },
  collection: { ...config.collection, pollMs: 200, graceMs: 0 },
});

export const rareSequences: Part = (world) => {
  for (const store of world.stores) store.config = withSmallLimits(store.config);
  return transactionStories(world, (story) => story.oneOf(STORIES)(story));
};
