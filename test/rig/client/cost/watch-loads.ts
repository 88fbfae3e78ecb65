/** Loads whose work must be about linear in the number of a watch's regions, or of watches. */
import * as assert from "uvu/assert";
import { Timestamp } from "../../../../engine/base/timestamp.ts";
import { GcHolds } from "../../../../client/core/feed/gc-hold.ts";
import { MockCluster } from "./mock-cluster.ts";
import { REGION_NOT_FOUND, WideWatch } from "./wide-watch.ts";

export interface WatchLoad {
  readonly title: string;
  readonly size: number;
}

type Run = (size: number) => Promise<void>;

export const WATCH_LOADS: Readonly<Record<string, Run>> = {
  "each region fails in a message of its own": failEach,
  "each silent region advances in a message of its own": advanceEach,
  "watches release their GC holds, oldest first": releaseHolds,
};

export async function measureWatch(
  { title, size }: WatchLoad,
  takeWork: () => Promise<number>,
): Promise<number> {
  await WATCH_LOADS[title]!(size);
  return takeWork();
}

function failEach(regions: number): Promise<void> {
  const watch = new WideWatch(regions);
  return watch.run(async () => {
    await watch.start();
    void watch.next();
    for (const region of watch.subscribed.keys()) watch.send(REGION_NOT_FOUND, [region]);
    await watch.mock.sleep(1000);
    assert.is(watch.registrations, 2 * regions);
  });
}

function advanceEach(regions: number): Promise<void> {
  const watch = new WideWatch(regions);
  return watch.run(async () => {
    await watch.start();
    await watch.mock.sleep(4000);
    const next = watch.next();
    for (const region of watch.subscribed.keys()) {
      watch.send({ idleResolvedTs: 3n }, [region]);
      await watch.mock.sleep(0);
    }
    assert.is(await next, 3n);
  });
}

async function releaseHolds(length: number): Promise<void> {
  const mock = new MockCluster("transactional", 1);
  const holds = new GcHolds(mock.connect());
  const all = Array.from({ length }, () => holds.add(60_000));
  await mock.run(Promise.all(all.map((hold, i) => holds.move(hold, Timestamp(BigInt(i + 1))))));
  for (const hold of all) await mock.run(holds.release(hold));
  assert.is(mock.count(/DeleteGCBarrier/), 1);
}
