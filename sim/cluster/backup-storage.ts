/** The state of the storage on which stores read and write the files of backups. */
import { perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";

/** A call that hangs ends after this long, when its store must have given up on it. */
export const HUNG_MS = 15_000;

export const backupStorage: (world: World) => { hangsUntilUs: number } = perRun(() => ({
  hangsUntilUs: 0,
}));

export const isStorageHung = (world: World): boolean =>
  world.timeUs < backupStorage(world).hangsUntilUs;
