/** What `recover-pd` refuses, and which flag overrides it. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import {
  type Consent,
  expiryProblem,
  identityProblem,
  missingConsent,
} from "../../../engine/placement/recovery/consent.ts";
import { firstTimeMs, surveyOf } from "../../../engine/placement/recovery/rebuild.ts";
import { Peer, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import { StoreInventory } from "../../../engine/protocol/gen/recoverypb.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/recovery-consent");

const REGION = Region.make({
  id: 10,
  peers: [1, 2].map((storeId) => Peer.make({ id: 10 + storeId, storeId })),
});

const inventory = (id: number, fields: Partial<StoreInventory> = {}): StoreInventory =>
  StoreInventory.make({
    clusterId: 7n,
    store: Store.make({ id }),
    regions: [REGION],
    featureLevel: 2,
    ...fields,
  });

const refusal = (consent: Consent, ...inventories: readonly StoreInventory[]): string =>
  missingConsent(consent, inventories, surveyOf(inventories), 2) ?? "none";

test("the inventories must be of different stores of one cluster", () => {
  const problem = (second: StoreInventory): string | undefined =>
    identityProblem([{ name: "a" }, { name: "b" }], [inventory(1), second]);
  assert.is(problem(inventory(2)), undefined);
  assert.is(problem(inventory(1)), "a and b are both store 1");
  assert.is(problem(inventory(2, { clusterId: 8n })), "b belongs to cluster 8, and a to cluster 7");
});

test("a missing store or key range needs --allow-missing-stores", () => {
  assert.is(refusal({}, inventory(1), inventory(2)), "none");
  assert.match(refusal({ raiseFeatureLevel: true }, inventory(1)), "not named: 2.");
  assert.is(refusal({ allowMissingStores: true }, inventory(1)), "none");
  const regions = [{ ...REGION, endKey: Key("m") }];
  const partial = [inventory(1, { regions }), inventory(2, { regions })];
  assert.match(refusal({}, ...partial), 'the keys from "m" to ""');
  assert.is(refusal({ allowMissingStores: true }, ...partial), "none");
});

test("time is skipped only within a minute of the loss, and not while values would expire", () => {
  const LOST_MS = 1_000_000;
  const outcome = (afterMs: number, fields: Partial<StoreInventory>, floorMs = 0): string => {
    const nowMs = LOST_MS + afterMs;
    const known = { latestMs: nowMs, recordedMs: LOST_MS, oracleMs: nowMs };
    const stores = [inventory(1, known), inventory(2, { ...known, ...fields })];
    const firstMs = firstTimeMs(stores, floorMs);
    return `${firstMs - nowMs} ${expiryProblem(stores, firstMs, nowMs) ?? "accepted"}`;
  };
  const live = { lastExpiryMs: 2 * LOST_MS };
  assert.match(outcome(10_000, live), /^50000 .* 50 s ahead.*--allow-early-expiry/);
  assert.is(outcome(10_000, { lastExpiryMs: LOST_MS + 10_000 }), "50000 accepted");
  assert.is(outcome(60_000, live), "0 accepted");
  assert.match(outcome(60_000, live, LOST_MS + 90_000), /^30001 .* 31 s ahead/);
  assert.match(outcome(60_000, { ...live, latestMs: LOST_MS + 80_000 }), /^20000 .* 20 s ahead/);
  assert.match(outcome(60_000, { ...live, recordedMs: 0 }), /^60000 .* 60 s ahead/);
});

test.run();
