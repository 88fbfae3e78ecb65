/**
 * Inserts keys that nobody reads before the audit, which asks only leaders. After the faults, the
 * stores must by themselves find and replace every damaged table.
 */
import { tableFile } from "../../engine/storage/table/file.ts";
import { tablesOf } from "../checkers/named-tables.ts";
import { TABLE_VERIFICATION } from "../checkers/verification.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { schedule } from "../kernel/event-queue.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { finalTasks } from "../liveness/final-tasks.ts";
import type { Counts, WorkloadDefinition } from "./definition.ts";
import { INSERTS } from "./inserts.ts";

const POLL_US = 200_000;

export const COLD_DATA: WorkloadDefinition<Counts<"coldWriters" | "inserts">> = {
  count: ({ coldWriters = 0 }) => coldWriters,
  client(context) {
    const { world, name: client } = context;
    const what = "the repair of all damaged tables";
    finalTasks(world).push({ client, check: TABLE_VERIFICATION, what, run: () => repaired(world) });
    return INSERTS.client(context);
  },
};

const hasDamage = (store: StoreMachine): boolean =>
  tablesOf(store).some(({ number }) => store.disk.damaged().includes(tableFile(number)));

const repaired = (world: World): Promise<void> =>
  new Promise((resolve) => {
    const run = (): void => {
      // A store that stays cut off may have the only intact copy.
      const isWhole = !world.stores.some((store) => leftOutOf(world).has(store));
      if (isWhole && world.stores.some(hasDamage))
        return schedule(world.queue, world.timeUs + POLL_US, {
          type: "action",
          name: "repair poll",
          run,
        });
      world.needsDrain = true;
      return resolve();
    };
    run();
  });
