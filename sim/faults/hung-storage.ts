/** The calls that stores begin on backup storage hang, as on a mount whose server is gone. */
import { backupStorage } from "../cluster/backup-storage.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";
import { on } from "../kernel/run-state.ts";
import { lasting, type TimedFault } from "./definition.ts";

export interface HungStorage {
  readonly type: "hung_storage";
}

export const HUNG_STORAGE: TimedFault<HungStorage, HungStorage> = {
  types: ["hung_storage"],
  events: { hung_storage: {} },
  draw: () => ({ type: "hung_storage" }),
  inject(world, _, lastsUs) {
    const storage = backupStorage(world);
    storage.hangsUntilUs = Math.max(storage.hangsUntilUs, world.timeUs + lastsUs);
    return { end: undefined };
  },
  describe: (_, lastsUs) => `the stores' calls on backup storage hang ${lasting(lastsUs)}`,
  install: (world) => on(world, FAULTS_ENDED, () => void (backupStorage(world).hangsUntilUs = 0)),
};
