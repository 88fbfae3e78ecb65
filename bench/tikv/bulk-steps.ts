/** The steps of sites whose data exceeds the memory. They know the right value of every row. */
import { setTimeout as sleep } from "node:timers/promises";
import { directoryOf } from "./bill.ts";
import { BATCH_ROWS, CHECKED_ROWS } from "./caller.ts";
import { calls, inBatches, type KeyStep } from "./key-steps.ts";

const BULK_CALLERS = 4;
/** At `--scale 1`. */
const KILLING_SECONDS = 1800;
const KILLS = 10;

/** Each row is updated once, in random order, and GC then removes the old versions. */
export const UPDATE: KeyStep = {
  title: "update and GC, a row",
  kind: "each-round",
  isBulk: true,
  async run(side, turn) {
    const outcome = await inBatches("update", side, turn);
    await side.client.times("GC", 1, 1);
    return outcome;
  },
};

export const CHECK: KeyStep = {
  title: "scan that checks every row, a row",
  kind: "once",
  async run({ client }, { rows }) {
    const outcome = await client.times("check", BULK_CALLERS, rows / CHECKED_ROWS);
    return { ...outcome, count: outcome.count * CHECKED_ROWS };
  },
};

export const fromDisk = (call: string, callers: number): KeyStep => ({
  title: `${calls(call, callers)[0]!.title}, from the disk`,
  kind: "repeated",
  run: ({ client, cluster }, { seconds }) =>
    client.during(call, callers, () => sleep(seconds * 1000), directoryOf(cluster.stores[0]!)),
});

/** The pause is the longest time from a kill until the store commits again. */
export const KILLING: KeyStep = {
  title: `updates and reads of ${BATCH_ROWS} rows, with ${KILLS} kills`,
  kind: "fault",
  run: ({ client, cluster, system }, { scale }) =>
    client.during("update and read", BULK_CALLERS, async () => {
      for (let kill = 0; kill < KILLS; kill++) {
        await sleep((1000 * KILLING_SECONDS * scale) / KILLS);
        await cluster.stores[0]!.kill();
        await cluster.stores[0]!.start(system.program);
      }
    }),
};
