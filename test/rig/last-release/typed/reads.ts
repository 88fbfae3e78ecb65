/** Typed reads of a database: through wrappers, with conflicts, and with the buffers of values. */
import * as fc from "fast-check";
import type { Program } from "../build.ts";
import { observe, shown } from "./observing.ts";

const CASES = 100;
const ROWS = 12;

/** What an application may pass in place of a transaction. `seen` counts the rows that pass it. */
const WRAPPERS: Readonly<Record<string, (t: any, seen: { rows: number }) => any>> = {
  none: (t) => t,
  delegate: (t) => ({ scan: (options: object) => t.scan(options) }),
  filter: (t, seen) => ({
    async *scan(options: object) {
      for await (const pair of t.scan(options)) if (seen.rows++ % 2 === 0) yield pair;
    },
  }),
  "replaced next": (t, seen) => ({
    scan(options: object) {
      const rows = t.scan(options);
      const next = rows.next.bind(rows);
      return Object.assign(rows, { next: () => (seen.rows++, next()) });
    },
  }),
  proxy: (t, seen) => ({
    scan: (options: object) =>
      new Proxy(t.scan(options), {
        get: (rows, name, proxy) =>
          name === Symbol.asyncIterator ? () => proxy : () => (seen.rows++, rows[name]()),
      }),
  }),
  "first row skipped": (t) => ({
    scan(options: object) {
      const rows = t.scan(options);
      rows.next().catch(() => undefined);
      return rows;
    },
  }),
};

const anyId = fc.nat(2 * ROWS);
const keyOf = (id: number): [string, number] => [id < ROWS ? "a" : "é", id - 5];
const anyBound = fc.oneof(anyId.map(keyOf), fc.constantFrom(["a"], ["é"], []));
const rarely = <T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.oneof({ weight: 2, arbitrary: fc.constant(undefined) }, arbitrary);
const anyPrefix = fc.constantFrom({}, {}, {}, { prefix: ["a"] }, { prefix: ["é"] });
const anyOptions = fc.record({
  start: rarely(anyBound),
  end: rarely(anyBound),
  after: rarely(anyBound),
  limit: rarely(fc.nat(ROWS)),
  pageSize: rarely(fc.integer({ min: 1, max: 5 })),
  reverse: fc.boolean(),
});
const anyMistake = fc.oneof(
  { weight: 8, arbitrary: fc.constant({}) },
  fc.constantFrom({ limit: -1 }, { from: ["a"] }, { keysOnly: true }, { end: [1] }, { own: 1 }),
);
const anyMode = fc.constantFrom(
  { isolation: "serializable" },
  { isolation: "serializable", pessimistic: true },
  { isolation: "snapshot", pessimistic: true },
  { isolation: "snapshot" },
);

export const reads: Program = async (build, begin, size) => {
  const { codecs, subspace } = await build.client();
  const { client, close } = await (await build.embedded()).open(":memory:");
  try {
    for (let i = 0; i < CASES * size; i++) {
      const { draw, observed } = begin(`read ${i}`);
      const space = subspace(["rows", i], { key: ["string", "integer"], value: codecs.bytes });
      const valueOf = (id: number): Uint8Array => new Uint8Array(5 * id).fill(id);
      await client.transaction(async (t) => {
        for (let id = 0; id < 2 * ROWS; id += 2) await space.put(t, keyOf(id), valueOf(id));
        if (draw(fc.nat(9)) === 0) await t.put(Uint8Array.of(...space.pack(keyOf(8)), 0), "");
      });
      const [mode, wrapper] = [
        draw(anyMode),
        draw(fc.constantFrom("none", "none", ...Object.keys(WRAPPERS))),
      ];
      const options: object = { ...draw(anyPrefix), ...draw(anyOptions), ...draw(anyMistake) };
      const [own, other, taken] = [
        draw(anyId),
        draw(anyId),
        draw(fc.integer({ min: 1, max: ROWS })),
      ];
      const t = await client.begin(mode);
      if (own !== other) await space.put(t, keyOf(own), valueOf(own));
      const results: (Uint8Array | undefined)[] = [];
      const seen = { rows: 0 };
      const call = `${taken} rows of ${shown(options)} in ${shown(mode)} through ${wrapper}`;
      await observe(observed, call, async () => {
        const keys: unknown[] = [];
        for await (const { key, value } of space.scan(WRAPPERS[wrapper]!(t, seen), options)) {
          results.push(value);
          if (keys.push(key) === taken) break;
        }
        return [keys, seen.rows];
      });
      const wanted = draw(fc.array(anyId, { maxLength: 5 })).map(keyOf);
      const batch = await client.begin();
      await space.put(batch, keyOf(other), valueOf(3));
      await space.delete(batch, keyOf(own));
      const wrapped: any = {
        batchGet: (all: Uint8Array[]) => batch.batchGet(all.map((key) => key.slice())),
      };
      for (const from of [batch, wrapped, await client.snapshot()]) {
        await observe(observed, `batchGet ${shown(wanted)}`, async () =>
          (await space.batchGet(from, [...wanted, keyOf(own), keyOf(other)])).map((one) =>
            one?.join(),
          ),
        );
      }
      await batch.rollback();
      await space.put(client, keyOf(other), valueOf(1));
      await observe(observed, `commit after a write of ${other}`, async () => {
        await space.put(t, keyOf("pessimistic" in mode ? other : 3 * ROWS), valueOf(2));
        await t.commit();
      });
      await t.rollback();
      await observe(observed, `the buffers of ${shown(wanted)}`, async () => {
        const single = await space.get(client, keyOf(4));
        results.push(...(await space.batchGet(client, wanted)), single);
        // Which values of a list share a buffer depends on the locks that its read meets.
        const buffers = results.map((one) => one && [one.constructor.name, one.join()]);
        for (const one of results) if (one) new Uint8Array(one.buffer).fill(255);
        const again = (await space.batchGet(client, wanted)).map((one) => one?.join());
        return [buffers, single?.buffer.byteLength, again];
      });
    }
  } finally {
    await close();
  }
};
