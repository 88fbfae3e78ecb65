import { isDeepStrictEqual } from "node:util";
import * as assert from "uvu/assert";
import type { RecordedStep } from "../../../bench/counts/cluster.ts";
import { type Recording, serverLoads } from "../../../bench/counts/loads.ts";
import { count } from "../../../bench/counts/replay.ts";
import { skippableTicks, step, type StoreInput } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";

const test = suite("the work of idle stores");

const REGIONS = 150;
/** Covers a heartbeat and two leader checks of each region. */
const SECONDS = 60;

let recording: Promise<Recording> | undefined;
const idleMinute = (): Promise<Recording> =>
  (recording ??= serverLoads(REGIONS).then((loads) => loads.recordIdle(SECONDS)));

/** Repeats the steps. Returns the number of ticks delivered, and the effects with their times. */
function run({ start, steps }: Recording, skips: boolean): { ticks: number; effects: unknown[] } {
  const stores = new Map([...start].map(([node, state]) => [node, { state, skipped: 0 }]));
  const result = { ticks: 0, effects: [] as unknown[] };
  for (const { node, now, inputs: all } of steps) {
    const store = stores.get(node)!;
    const inputs = all.flatMap((input): StoreInput[] => {
      if (input.type !== "tick") return [input];
      const { skipped } = store;
      const isSkipped = skips && skipped < skippableTicks(store.state);
      store.skipped = isSkipped ? skipped + 1 : 0;
      result.ticks += isSkipped ? 0 : 1;
      return isSkipped ? [] : [{ ...input, skipped }];
    });
    if (inputs.length === 0) continue;
    const { state, effects } = step(store.state, now, node.tables, inputs);
    store.state = state;
    if (effects.length > 0) result.effects.push({ now, effects });
  }
  return result;
}

test("two thirds of the ticks are skipped, and every message and call keeps its time", async () => {
  const idle = await idleMinute();
  const [all, fewer] = [run(idle, false), run(idle, true)];
  assert.ok(isDeepStrictEqual(fewer.effects, all.effects), "the effects differ");
  assert.ok(fewer.ticks < all.ticks / 3, `${fewer.ticks} of ${all.ticks} ticks`);
});

test("skipped ticks delay no election after the other stores have fallen silent", async () => {
  const idle = await idleMinute();
  const silentAt = idle.steps[0]!.now.monotonicMs + 1000;
  const cutOff = (one: RecordedStep): RecordedStep =>
    one.now.monotonicMs < silentAt
      ? one
      : { ...one, inputs: one.inputs.filter(({ type }) => type === "tick") };
  const steps = idle.steps.filter(({ now }) => now.monotonicMs < silentAt + 2500).map(cutOff);
  const { effects } = run({ ...idle, steps }, true);
  assert.ok(
    isDeepStrictEqual(effects, run({ ...idle, steps }, false).effects),
    "the effects differ",
  );
  assert.match(
    JSON.stringify(effects, (_, value: unknown) => (typeof value === "bigint" ? 0 : value)),
    "raft role changed",
  );
});

test("only leader checks and heartbeats visit the regions", async () => {
  const { counts, functions } = await count(await idleMinute());
  for (const name of ["region/registry:all", "store/resolved-ts/minimum:sharingStore"])
    assert.is(functions.get(name), undefined, name);
  const perRegion = (perSecond: number): number => (perSecond * SECONDS) / REGIONS;
  assert.ok(perRegion(counts.raftSteps) <= 4, `${perRegion(counts.raftSteps)} steps of Raft`);
  const versions = perRegion(counts.replicaVersions);
  assert.ok(versions <= 5, `${versions} versions of a replica`);
});

test.run();
