/** `recover-pd` raises the feature level past what a store may support only with consent. */
import { equal, is, match } from "uvu/assert";
import { LATEST_LEVEL, OLDEST_LEVEL, buildTag } from "../../../engine/base/features.ts";
import type { Catalog } from "../../../engine/placement/catalog/catalog.ts";
import { collectorScopes } from "../../../engine/placement/collector-scopes.ts";
import { missingConsent } from "../../../engine/placement/recovery/consent.ts";
import {
  heldAtLevel,
  rebuildCatalog,
  surveyOf,
  unregistered,
} from "../../../engine/placement/recovery/rebuild.ts";
import { checkedPointOf } from "../../../engine/placement/safe-point.ts";
import { AccessPolicy } from "../../../engine/protocol/gen/accesspb.ts";
import { APIVersion } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Store } from "../../../engine/protocol/gen/metapb.ts";
import { RebuiltCatalog, StoreInventory } from "../../../engine/protocol/gen/recoverypb.ts";
import { suite } from "../../harness.ts";
import { Cluster } from "../../rig/placement/cluster.ts";
import { regionOf, storeOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/recovered-level");

const REGION = regionOf({ id: 3, peers: [voter(4, 1), voter(5, 2)] });
const running = (id: number, supports: number): Store =>
  storeOf(id, { gitHash: buildTag(supports) });
/** Its directory is read by the command's build. */
const stopped = (id: number): Store => unregistered(running(id, LATEST_LEVEL));

const inventoriesOf = (featureLevel: number, stores: readonly Store[]): StoreInventory[] =>
  stores.map((store) =>
    StoreInventory.make({ clusterId: 7n, store, featureLevel, regions: [REGION], maxId: 5 }),
  );

const CASES: readonly (readonly [
  title: string,
  used: number,
  pd: number,
  stores: Store[],
  refusal: string,
  yieldsToConsent?: true,
])[] = [
  ["old stores, PD at their level", 11, 11, [running(1, 11), stopped(2)], ""],
  ["upgraded stores that run", 11, 12, [running(1, 12), running(2, 12)], ""],
  ["stopped stores at PD's level", 12, 12, [stopped(1)], ""],
  [
    "an old store that runs",
    11,
    12,
    [running(1, 12), running(2, 11)],
    "store 2 .*max-feature-level = 11",
  ],
  [
    "a stopped store",
    11,
    12,
    [running(1, 12), stopped(2)],
    "it: 2. .*max-feature-level = 11",
    true,
  ],
  ["a missing store", 11, 12, [running(1, 12)], "it: 2. Pass --raise-feature-level", true],
  [
    "running stores below level 11",
    8,
    12,
    [running(1, 8), running(2, 8)],
    "Start the stores with this release",
  ],
  ["PD below the stores' level", 12, 11, [running(1, 12), running(2, 12)], "at least 12"],
];

for (const [title, used, level, stores, refusal, yieldsToConsent] of CASES) {
  test(`${title}: ${refusal === "" ? "accepted" : "refused"}`, () => {
    const inventories = inventoriesOf(used, stores);
    const problem = (mayRaise: boolean): string | undefined =>
      missingConsent(
        { allowMissingStores: true, ...(mayRaise && { raiseFeatureLevel: true }) },
        inventories,
        surveyOf(inventories),
        level,
      );
    match(problem(false) ?? "", new RegExp(refusal || "^$"));
    is(problem(true), yieldsToConsent ? undefined : problem(false));
  });
}

test("stopped and missing stores hold the level until they register, and old builds can join", () => {
  const cluster = new Cluster(1, 1);
  cluster.settings.set(1, { maxLevel: OLDEST_LEVEL });
  cluster.wipe(1);
  cluster.start(1);
  const level = (): number => cluster.stateOf(cluster.leader()).catalog.level;
  cluster.until(() => level() === OLDEST_LEVEL);
  const inventories = inventoriesOf(OLDEST_LEVEL, [stopped(1)]);
  const rebuilt = rebuildCatalog(inventories, surveyOf(inventories), { id: 0, ms: 0 });
  cluster.order(1, {
    type: "rebuild_catalog",
    encoded: RebuiltCatalog.encode(heldAtLevel(rebuilt, OLDEST_LEVEL)),
  });
  cluster.settings.clear();
  cluster.crash(1);
  cluster.start(1);
  for (const store of [
    running(1, LATEST_LEVEL),
    running(2, OLDEST_LEVEL),
    running(2, LATEST_LEVEL),
  ]) {
    cluster.run(2000);
    is(level(), OLDEST_LEVEL);
    is(cluster.call("PutStore", { store }).header?.error, undefined);
  }
  cluster.until(() => level() === LATEST_LEVEL);
});

test("the newest policy of any store is recovered", () => {
  const policyOf = (revision: number, name: string): AccessPolicy =>
    AccessPolicy.make({ revision, users: [{ name, roles: [] }] });
  const policies = [policyOf(5, "revoked"), policyOf(9, "alice"), undefined];
  const inventories = inventoriesOf(LATEST_LEVEL, [
    running(1, LATEST_LEVEL),
    running(2, LATEST_LEVEL),
    stopped(4),
  ]).map((inventory, i) => ({ ...inventory, policy: policies[i] }));
  const rebuilt = rebuildCatalog(inventories, surveyOf(inventories), { id: 0, ms: 0 });
  const cluster = new Cluster(1, 1);
  const catalog = (): Catalog => cluster.stateOf(cluster.leader()).catalog;
  cluster.until(() => catalog().level === LATEST_LEVEL);
  cluster.order(1, { type: "rebuild_catalog", encoded: RebuiltCatalog.encode(rebuilt) });
  cluster.crash(1);
  cluster.start(1);
  cluster.run(2000);
  is(catalog().bootstrapped, true);
  equal(catalog().access, policies[1]);
});

test("with keyspaces, a recovered safe point is unchecked until all locks are resolved", () => {
  for (const apiVersion of [APIVersion.V1, APIVersion.V2]) {
    const cluster = new Cluster(1, 1);
    cluster.until(() => cluster.stateOf(cluster.leader()).catalog.level === LATEST_LEVEL);
    const stores = [1, 2].map((id) => ({ ...running(id, LATEST_LEVEL), apiVersion }));
    const inventories = inventoriesOf(LATEST_LEVEL, stores);
    const rebuilt = rebuildCatalog(inventories, surveyOf(inventories), { id: 0, ms: 0 });
    const encoded = RebuiltCatalog.encode({ ...rebuilt, gcSafePoint: 100n });
    cluster.order(1, { type: "rebuild_catalog", encoded });
    const state = cluster.stateOf(1);
    const hasKeyspaces = apiVersion === APIVersion.V2;
    is(state.catalog.safePoints.gc, 100n);
    is(checkedPointOf(state.catalog.safePoints), hasKeyspaces ? 0n : 100n);
    equal(
      collectorScopes(state, undefined, 0),
      hasKeyspaces ? [{ excluded: new Set(), requested: 100n }] : [],
    );
  }
});

test.run();
