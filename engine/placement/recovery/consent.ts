/** The checks of `recover-pd` before it changes anything. Each returns its refusal, if any. */
import { escaped } from "../../base/bytes.ts";
import { BASE_LEVEL } from "../../base/features.ts";
import type { StoreInventory } from "../../protocol/gen/recoverypb.ts";
import type { Survey } from "./rebuild.ts";

/** The irreversible consequences that the operator has accepted. */
export interface Consent {
  readonly allowMissingStores?: true;
  readonly raiseFeatureLevel?: true;
}

/** The stores must be distinct and of one cluster. `sources[i]` gave `inventories[i]`. */
export function identityProblem(
  sources: readonly { readonly name: string }[],
  inventories: readonly StoreInventory[],
): string | undefined {
  const names = new Map<number | undefined, string>();
  const expected = inventories[0]!.clusterId;
  for (const [i, { clusterId, store }] of inventories.entries()) {
    const { name } = sources[i]!;
    if (clusterId !== expected)
      return `${name} belongs to cluster ${clusterId}, and ${sources[0]!.name} to cluster ${expected}`;
    if (names.has(store?.id))
      return `${names.get(store?.id)} and ${name} are both store ${store?.id}`;
    names.set(store?.id, name);
  }
  return undefined;
}

export function missingConsent(
  consent: Consent,
  inventories: readonly StoreInventory[],
  { missingStores, missingRanges }: Survey,
): string | undefined {
  const [gap] = missingRanges;
  if (consent.allowMissingStores !== true) {
    const remedy = "Name all stores, or pass --allow-missing-stores if some are lost";
    if (missingStores.length > 0)
      return `regions have replicas on stores that were not named: ${missingStores.join(", ")}. ${remedy}`;
    if (gap !== undefined)
      return `no named store has the keys from "${escaped(gap.start)}" to "${escaped(gap.end)}". ${remedy}`;
  }
  const isBaseLevel = inventories.every(({ featureLevel }) => featureLevel === BASE_LEVEL);
  return isBaseLevel && consent.raiseFeatureLevel !== true
    ? "the stores are at feature level 1, and a recovered cluster is at level 2, which release 0.1.0 cannot join. Pass --raise-feature-level to accept that"
    : undefined;
}
