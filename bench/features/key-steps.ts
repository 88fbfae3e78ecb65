/** The steps on plain keys: raw calls and watches. */
import assert from "node:assert/strict";
import type { Order } from "./orders.ts";
import { batchesOf, CALLERS, CLUSTERS, type Context, once, repeat } from "./step.ts";
import type { Step, Steps } from "./step.ts";
import { type Keys, WATCHED } from "./target.ts";

/** etcd takes at most 128 operations in a transaction. */
const BATCH_KEYS = 100;
const [START, END] = ["r/", "r0"];
/** The part of the rows that a resumed watch has missed. */
const MISSED_SHARE = 0.25;

const keyOf = ({ reference }: Order): string => START + reference;
const valueOf = ({ shape }: Context): Buffer => Buffer.alloc(shape.noteLength, "value ");

const rawStep = (title: string, run: Step<Keys>["run"]): Step<Keys> => ({
  title,
  modes: CLUSTERS,
  needs: "raw-load",
  run,
});

const getStep = (title: string, callers: number): Step<Keys> =>
  rawStep(title, (keys, context) => {
    const value = valueOf(context);
    const get = async (): Promise<void> =>
      assert(value.equals((await keys.get(keyOf(context.orders.any())))!));
    return repeat(context, get, { callers });
  });

const putStep = (title: string, callers: number): Step<Keys> =>
  rawStep(title, (keys, context) => {
    const value = valueOf(context);
    return repeat(context, () => keys.put(keyOf(context.orders.any()), value), { callers });
  });

export const KEY_STEPS: Steps<Keys> = {
  "raw-load": {
    title: "raw load, a key",
    modes: CLUSTERS,
    async run(keys, context) {
      const [batches, value] = [batchesOf(context.orders.stored, BATCH_KEYS), valueOf(context)];
      await once(context, context.rows, async () => {
        for (const batch of batches) await keys.putMany(batch.map(keyOf), value);
      });
      assert.equal(await keys.scan(START, END), context.rows);
    },
  },
  "raw-get": getStep("raw get", 1),
  "concurrent-raw-get": getStep(`raw get, ${CALLERS} callers`, CALLERS),
  "raw-batch-get": rawStep(`raw get of ${BATCH_KEYS} keys`, (keys, context) =>
    repeat(context, async () => {
      const wanted = new Set(Array.from({ length: BATCH_KEYS }, () => keyOf(context.orders.any())));
      assert.equal(await keys.getMany([...wanted]), wanted.size);
    }),
  ),
  "raw-scan": rawStep("raw scan, a key", (keys, context) => {
    const units = context.rows;
    return repeat(context, async () => assert.equal(await keys.scan(START, END), units), { units });
  }),
  "raw-put": putStep("raw put", 1),
  "concurrent-raw-put": putStep(`raw put, ${CALLERS} callers`, CALLERS),
  "raw-swap": rawStep("raw compare-and-swap", (keys, context) => {
    const value = valueOf(context);
    const swap = async (): Promise<void> =>
      assert(await keys.swap(keyOf(context.orders.any()), value, value));
    return repeat(context, swap);
  }),
  "raw-clear": rawStep("raw deletion of a range, a key", async (keys, context) => {
    await once(context, context.rows, () => keys.deleteRange(START, END));
    assert.equal(await keys.scan(START, END), 0);
  }),
  watch: {
    title: "a commit and its event",
    async run(keys, context) {
      const [events, value] = [keys.watch(await keys.position()), valueOf(context)];
      await repeat(context, async () => {
        const key = WATCHED + context.orders.any().reference;
        const [event] = await Promise.all([events.next(), keys.commit([key], value)]);
        assert.equal(event.value, 1);
      });
      await events.return();
    },
  },
  "resumed-watch": {
    title: "a resumed watch, a change",
    async run(keys, context) {
      const from = await keys.position();
      const missed = context.orders.stored.slice(0, MISSED_SHARE * context.rows);
      const changed = missed.map(({ reference }) => WATCHED + reference);
      for (const batch of batchesOf(changed, BATCH_KEYS))
        await keys.commit(batch, valueOf(context));
      const resume = async (): Promise<void> => {
        let count = 0;
        for await (const changes of keys.watch(from))
          if ((count += changes) >= missed.length) break;
        assert.equal(count, missed.length);
      };
      await repeat(context, resume, { units: missed.length });
    },
  },
};
