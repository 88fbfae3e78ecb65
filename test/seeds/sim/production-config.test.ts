/** The configurations that seeds draw, compared with production's. No seed is run. */
import { isDeepStrictEqual } from "node:util";
import * as assert from "uvu/assert";
import { chunkBytesOf, DEFAULT_CONFIG } from "../../../engine/placement/config.ts";
import { DEFAULT_SETTINGS } from "../../../engine/placement/policy/settings.ts";
import { DEFAULT_STORE } from "../../../engine/store/defaults.ts";
import { storeSettings } from "../../../server/config/store.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { build, DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { changeableValues, withSettings } from "../../../sim/cluster/changeable-settings.ts";
import { placementConfig, storeConfig } from "../../../sim/cluster/configs.ts";
import { type Schedule, WHOLE } from "../../../sim/base/decisions/schedule.ts";
import { byName, type Scenario } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";
import type { Machine } from "../../../sim/kernel/world.ts";
import { type Rule, RULES } from "../../rig/sim/config-rules.ts";

const test = suite("sim/production-config");

const SEEDS = 30;
const CLUSTERS = SCENARIOS.filter(({ part }) => part === undefined);

type Fields = ReadonlyMap<string, unknown>;

/** By dotted path. An absent field and `false` count as the same. */
function fieldsOf(value: object, prefix = "", into = new Map<string, unknown>()): Fields {
  for (const [name, one] of Object.entries(value) as [string, unknown][]) {
    if (typeof one === "object" && one !== null && !Array.isArray(one))
      fieldsOf(one, `${prefix}${name}.`, into);
    else if (one !== undefined && one !== false) into.set(prefix + name, one);
  }
  return into;
}

const rules = fieldsOf(RULES) as ReadonlyMap<string, Rule>;
const TIMERS = [...rules.keys()].filter((field) => rules.get(field)?.startsWith("time"));

const PRODUCTION = fieldsOf({
  store: DEFAULT_STORE,
  placement: { ...DEFAULT_CONFIG, schedule: DEFAULT_SETTINGS },
});

function drawn(scenario: Scenario, seed: number, schedule: Schedule = WHOLE): Fields {
  const options = { ...DEFAULT_OPTIONS, schedule };
  const { world } = build(scenario, String(seed), () => Promise.resolve(), options);
  const member = world.members[0]!.config;
  return fieldsOf({
    store: world.stores[0]!.config,
    placement: {
      ...member,
      chunkBytes: chunkBytesOf(member),
      schedule: { ...DEFAULT_SETTINGS, ...member.schedule },
    },
  });
}

const drawnByScenario = new Map<Scenario, readonly Fields[]>();

function seedsOf(scenario: Scenario): readonly Fields[] {
  const seeds =
    drawnByScenario.get(scenario) ?? Array.from({ length: SEEDS }, (_, i) => drawn(scenario, i));
  drawnByScenario.set(scenario, seeds);
  return seeds;
}

const isDefault = (seed: Fields, field: string): boolean =>
  isDeepStrictEqual(seed.get(field), PRODUCTION.get(field));

function follows(rule: Rule | undefined, field: string, seeds: readonly Fields[]): boolean {
  const values = seeds.map((seed) => seed.get(field));
  const positive = values.filter((value) => Number.isFinite(value) && Number(value) > 0).length;
  const defaults = seeds.filter((seed) => isDefault(seed, field)).length;
  switch (rule) {
    case "own":
      return true;
    case "fixed":
      return defaults === seeds.length;
    case "time":
    case "size":
      return positive === seeds.length;
    case "size or 0":
    case "delay":
      return values.every(Number.isFinite);
    // A scenario whose settings are all `odd` changes each of them in half of its seeds.
    case "time or off":
      return positive >= seeds.length / 4;
    case "switch":
      return defaults >= seeds.length / 4;
    case undefined:
    default:
      return false;
  }
}

/** The fields that have no rule, or do not follow theirs. */
function deviationsIn(seeds: readonly Fields[]): readonly string[] {
  const fields = new Set([PRODUCTION, ...seeds].flatMap((seed) => [...seed.keys()]));
  return [...fields].filter((field) => !follows(rules.get(field), field, seeds)).sort();
}

test("a real store without a configuration file has the engine's defaults", () => {
  const { memoryBytes } = DEFAULT_STORE.throttle;
  const settings = storeSettings({
    "memory-usage-limit": memoryBytes,
    "storage.block-cache.capacity": DEFAULT_STORE.cacheBytes,
    "rocksdb.defaultcf.write-buffer-size": DEFAULT_STORE.memtableBytes,
  });
  assert.equal(settings, DEFAULT_STORE);
});

test("each scenario differs from production in sizes, times and the deviations that it names", () => {
  const problems = CLUSTERS.flatMap((scenario) => {
    const seeds = seedsOf(scenario);
    const named = Object.keys(scenario.deviations ?? {});
    const unnamed = deviationsIn(seeds).filter((field) => !named.includes(field));
    const needless = named.filter((field) => seeds.every((seed) => isDefault(seed, field)));
    return [
      ...unnamed.map((field) => `${scenario.name}: ${field} deviates, or has no rule`),
      ...needless.map((field) => `${scenario.name}: ${field} does not deviate`),
    ];
  });
  assert.equal(problems, []);
});

test("a feature that is switched off, and a field without a rule, are deviations", () => {
  const bank = byName(SCENARIOS, "bank");
  const changed = { ...bank, knobs: { spaceCheckMs: 0, schedulers: false } };
  const seeds = [1, 2, 3].map((seed) => new Map(drawn(changed, seed)).set("store.newMs", 5));
  const found = deviationsIn([
    ...seeds,
    ...seeds.map(() => drawn({ ...changed, settings: "usual" }, 1)),
  ]);
  assert.equal(found, ["placement.schedulers", "store.newMs", "store.space.checkMs"]);
});

test("every switch is changed in some seeds of the swarms", () => {
  const seeds = ["swarm", "swarm-transactions", "merges", "protocol-raw", "keyspaces"].flatMap(
    (name) => seedsOf(byName(SCENARIOS, name)),
  );
  const unchanged = [...rules].filter(([field, rule]) =>
    rule === "time or off"
      ? seeds.every((seed) => Number(seed.get(field)) > 0)
      : rule === "switch" && seeds.every((seed) => isDefault(seed, field)),
  );
  assert.equal(unchanged, []);
});

/** Sizes, times and switches that no restart changes, by reason. */
const CONSTANT: Readonly<Record<string, RegExp>> = {
  "a store refuses to open with another value": /^store\.region\.raw\./,
  "the workloads rely on it":
    /\.(maxKeyBytes|maxEntryBytes|replyBytes|rawBorders|driftMs|split-merge-interval)$/,
  "the simulator's ticks and deadlines follow it": /\.(tickMs|max-store-down-time)$/,
  "the time for repairs and balancing depends on it":
    /(\.schedulers|-peer-limit|replica-schedule-limit|\.verifyMs)$/,
  "users cannot set it, and a seed draws it once":
    /\.(manyTombstones|fewEntries|smallMergeBytes|saturation|lightWork|samplesPerPart|minGain)$/,
  "only a spike reaches it, and a seed with one draws it once": /^store\.admission\./,
  "its unit, a MiB, is larger than any region": /max-merge-region-size$/,
};

test("every election timeout that a server may draw outlasts two heartbeats", () => {
  for (const scenario of CLUSTERS) {
    const { knobs } = build(scenario, "1", () => Promise.resolve(), DEFAULT_OPTIONS).world;
    const { electionMs = [], heartbeatMs = [] } = changeableValues(knobs);
    const longest = Math.max(knobs.heartbeatMs, ...heartbeatMs);
    assert.ok(Math.min(...electionMs) >= 2 * longest, scenario.name);
  }
});

test("restarts change every size, time and switch, except those with a reason", () => {
  const usual: Scenario = {
    ...byName(SCENARIOS, "calm"),
    settings: "usual",
    knobs: { productionTimers: false },
  };
  const { knobs } = build(usual, "1", () => Promise.resolve(), DEFAULT_OPTIONS).world;
  const configs = (Object.entries(changeableValues(knobs)) as [string, unknown[]][])
    .flatMap(([name, values]) =>
      values.map((value) => withSettings(knobs, { [name]: value as never })),
    )
    .map((one) =>
      fieldsOf({ store: storeConfig(one, 0, 1), placement: placementConfig(one, [], 0, 1) }),
    );
  const variable = [...rules.keys()].filter((field) =>
    /^(size|time|switch|delay)/.test(rules.get(field)!),
  );
  assert.equal(
    variable.filter((field) => new Set(configs.map((one) => one.get(field))).size === 1),
    variable.filter((field) => Object.values(CONSTANT).some((pattern) => pattern.test(field))),
  );
});

test("servers differ from their first start in the swarms, unless a schedule names no difference", () => {
  const timeoutsIn = (seed: number, schedule: Schedule): readonly number[] => {
    const options = { ...DEFAULT_OPTIONS, schedule };
    const { world } = build(
      byName(SCENARIOS, "swarm"),
      `${seed}`,
      () => Promise.resolve(),
      options,
    );
    return [world.stores, world.members].map(
      (servers) => new Set(servers.map(({ config }) => raftOf(config).electionMs)).size,
    );
  };
  const raftOf = (config: Machine["config"]) => ("raft" in config ? config : config.region).raft;
  const counts = Array.from({ length: SEEDS }, (_, seed) => timeoutsIn(seed, WHOLE));
  assert.ok(counts.some(([stores, members]) => stores! > 1 && members! > 1));
  assert.ok(counts.some(([stores, members]) => stores === 1 && members === 1));
  const settings = { productionTimers: false, unequalSettings: true };
  assert.equal(timeoutsIn(1, { ...WHOLE, drawn: [], settings }), [1, 1]);
});

test("about one seed in seven has all of production's timers, unless its scenario fixes one", () => {
  const seeds = CLUSTERS.filter(({ knobs = {} }) =>
    Object.keys(knobs).every((name) => !name.endsWith("Ms")),
  ).flatMap(seedsOf);
  const unscaled = seeds.filter((seed) => TIMERS.every((field) => isDefault(seed, field)));
  const share = unscaled.length / seeds.length;
  assert.ok(share > 0.12 && share < 0.18, String(share));
});

test("a schedule that names no setting has production's timers and switches", () => {
  const shrunk = drawn(byName(SCENARIOS, "bank"), 1, { ...WHOLE, drawn: [] });
  assert.equal(
    TIMERS.filter((field) => !isDefault(shrunk, field)),
    [],
  );
});

test.run();
