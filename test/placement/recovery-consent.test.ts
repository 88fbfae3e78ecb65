/** What `recover-pd` refuses, and which flag overrides it. */
import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import {
  type Consent,
  identityProblem,
  missingConsent,
} from "../../engine/placement/recovery/consent.ts";
import { surveyOf } from "../../engine/placement/recovery/rebuild.ts";
import { Peer, Region, Store } from "../../engine/protocol/gen/metapb.ts";
import { StoreInventory } from "../../engine/protocol/gen/recoverypb.ts";
import { suite } from "../harness.ts";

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

test("a cluster whose stores are all at level 1 needs --raise-feature-level", () => {
  const old = [1, 2].map((id) => inventory(id, { featureLevel: 1 }));
  assert.match(refusal({ allowMissingStores: true }, ...old), "--raise-feature-level");
  assert.is(refusal({ raiseFeatureLevel: true }, ...old), "none");
  assert.is(refusal({}, old[0]!, inventory(2)), "none");
});

test.run();
