/** From the key samples in heartbeats to the rows of the dashboard's heat map. */
import * as assert from "uvu/assert";
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import type { HeatMap } from "../../../engine/placement/admin/dashboard-types.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import { HeatHistory, SAMPLE_MS } from "../../../server/dashboard/heat-history.ts";
import { SAMPLED_KEY_BYTES } from "../../../server/dashboard/key-samples.ts";
import { keyText } from "../../../server/dashboard/text.ts";
import { TrafficMeter } from "../../../server/dashboard/traffic.ts";
import { suite } from "../../harness.ts";
import { Model } from "../../rig/placement/model.ts";

const test = suite("dashboard: heat map");

/** One region, whose store reports the written keys of each second. */
class Recording {
  readonly #model = new Model({ schedulers: [] });
  readonly #meter = new TrafficMeter();
  readonly #history = new HeatHistory();
  #periods = 0;

  constructor() {
    this.#model.addStore();
    this.#model.createRegions(
      1,
      () => 1,
      () => [1],
    );
  }

  async period(...seconds: readonly (readonly string[])[]): Promise<HeatMap> {
    const { registry } = this.#model.member.context.leadership;
    const startMs = SAMPLE_MS * this.#periods++;
    for (const keys of seconds) {
      const stats = pdpb.StoreStats.make({
        storeId: 1,
        interval: { startTimestamp: 1, endTimestamp: 2 },
        queryStats: pdpb.QueryStats.make({ put: keys.length }),
      });
      const writeSamples = keys.map((key) => ({
        key: encodeMemcomparable(Key(key)),
        bytes: 1,
        otherKeys: 0,
      }));
      const load = pdpb.LoadReport.make({ writeSamples });
      this.#meter.record(pdpb.StoreHeartbeatRequest.make({ stats, load }), registry, startMs);
    }
    const { axis, ...sample } = await this.#meter.sample(registry, startMs);
    this.#history.add({ startMs, endMs: startMs + SAMPLE_MS, ...sample }, axis);
    return this.#history.heatMap({ metric: "writes", window: "10m" }, "transactional");
  }
}

const times = (count: number, keyOf: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => keyOf(i));
const PINGS = times(4, () => "config/ping");
const BURST = times(200, (i) => `queue/0${String(i % 100).padStart(2, "0")}`);

/** The newest rate of the rows whose start matches. */
const rateOf = ({ rows, columns }: HeatMap, start: RegExp): number =>
  Math.round(
    columns
      .at(-1)!
      .values.reduce((sum, rate, i) => sum + (start.test(rows[i]!.start) ? rate : 0), 0),
  );

test("a burst is charged to its own keys, in whichever second of a period it comes", async () => {
  for (let at = 0; at < 5; at++) {
    const seconds = Array.from({ length: 5 }, (_, i) => (i === at ? [...PINGS, ...BURST] : PINGS));
    const map = await new Recording().period(...seconds);
    assert.equal([rateOf(map, /^q/), rateOf(map, /^(?!q)/)], [40, 4], `second ${at}`);
  }
});

test("a load that ends within a period stays in its rows", async () => {
  const recording = new Recording();
  await recording.period(BURST, PINGS);
  const map = await recording.period(PINGS, [], [], [], []);
  assert.equal([rateOf(map, /^(?!q)/), rateOf(map, /^q/)], [1, 0]);
});

test("a hot key has its own row, alone and among others", async () => {
  const others = times(10, (i) => `order/${i}`);
  for (const rest of [[], others]) {
    const keys = [...times(40, () => "counter/global"), ...rest];
    const { rows, columns } = await new Recording().period(keys, keys, keys, keys, keys);
    const hot = rows.findIndex(({ key }) => key !== undefined);
    assert.equal(
      rows.flatMap(({ key }) => key ?? []),
      ["counter/global"],
    );
    assert.equal([columns[0]!.values[hot], rows[hot]!.end], [40, "after counter/global"]);
  }
});

test("the rows stay the same under a steady load", async () => {
  const recording = new Recording();
  const layouts = new Set<string>();
  for (let i = 0; i < 40; i++) {
    const { bounds } = await recording.period(times(20, (n) => `${"ab"[i % 2]}/${n}`));
    if (i > 0) layouts.add(bounds.join());
  }
  assert.is(layouts.size, 1);
});

test("a sampled key that is cut within a character is still text", () => {
  const key = keyFromBytes(Buffer.from(`x${"鍵".repeat(60)}`)).slice(0, SAMPLED_KEY_BYTES);
  assert.match(keyText(key as Key), /^x鍵+…鍵+$/);
});

test.run();
