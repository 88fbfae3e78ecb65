/** The checks of `recover-pd` before it changes anything. Each returns its refusal, if any. */
import { escaped } from "../../base/bytes.ts";
import { type FeatureLevel, levelOfTag, OLDEST_LEVEL } from "../../base/features.ts";
import type { StoreInventory } from "../../protocol/gen/recoverypb.ts";
import { MAX_LEAD_MS } from "../oracle/time-estimate.ts";
import type { Survey } from "./rebuild.ts";
import { isUnregistered } from "../catalog/recovery-state.ts";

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
  survey: Survey,
  level: FeatureLevel,
): string | undefined {
  const { missingStores, missingRanges } = survey;
  const [gap] = missingRanges;
  if (consent.allowMissingStores !== true) {
    const remedy = "Name all stores, or pass --allow-missing-stores if some are lost";
    if (missingStores.length > 0)
      return `regions have replicas on stores that were not named: ${missingStores.join(", ")}. ${remedy}`;
    if (gap !== undefined)
      return `no named store has the keys from "${escaped(gap.start)}" to "${escaped(gap.end)}". ${remedy}`;
  }
  return levelProblem(inventories, survey, level, consent.raiseFeatureLevel === true);
}

/** The lost oracle's time now: by the stores' estimates, or else by the caller's clock. */
function presentMs(inventories: readonly StoreInventory[], wallMs: number): number {
  const estimateMs = Math.max(...inventories.map(({ oracleMs }) => oracleMs));
  return Math.max(estimateMs || wallMs, ...inventories.map(({ recordedMs }) => recordedMs));
}

/** How much time an oracle skips that starts at `firstMs`; 0 if no more than in a restart. */
export function skippedMs(
  inventories: readonly StoreInventory[],
  firstMs: number,
  wallMs: number,
): number {
  const ms = firstMs - presentMs(inventories, wallMs);
  return ms > MAX_LEAD_MS ? ms : 0;
}

/** `inventories` must include the stores' records if time is skipped. */
export function expiryProblem(
  inventories: readonly StoreInventory[],
  firstMs: number,
  wallMs: number,
): string | undefined {
  const seconds = Math.ceil(skippedMs(inventories, firstMs, wallMs) / 1000);
  const nowMs = presentMs(inventories, wallMs);
  if (seconds === 0 || inventories.every(({ lastExpiryMs }) => lastExpiryMs <= nowMs))
    return undefined;
  return `timestamps would start ${seconds} s ahead, so values would expire that much too early. Check the stores' clocks and repeat the command in ${seconds} s, or accept it with --allow-early-expiry`;
}

/**
 * Why a PD at `level` may not take over these stores, if so. The build of a stopped or missing
 * store is unknown: it is only known to support the cluster's level.
 */
function levelProblem(
  inventories: readonly StoreInventory[],
  survey: Survey,
  level: FeatureLevel,
  mayRaise: boolean,
): string | undefined {
  const used = Math.max(...inventories.map(({ featureLevel }) => featureLevel));
  if (level < used)
    return `the stores are at feature level ${used}, and the placement driver is at level ${level}. Upgrade and start all its members, with a max-feature-level of at least ${used}`;
  const stores = inventories.flatMap(({ store }) => store ?? []);
  const keep = (kept: FeatureLevel): string =>
    `start the placement members again with empty directories and max-feature-level = ${kept}`;
  const old = stores.find((store) => !isUnregistered(store) && levelOfTag(store.gitHash) < level);
  if (old !== undefined && levelOfTag(old.gitHash) < OLDEST_LEVEL)
    return `store ${old.id} supports only feature level ${levelOfTag(old.gitHash)}. Start the stores with this release, or use the placement driver and the command of their release`;
  if (old !== undefined)
    return `store ${old.id} supports only feature level ${levelOfTag(old.gitHash)}, and the placement driver is at level ${level}. Upgrade the store, or ${keep(levelOfTag(old.gitHash))}`;
  if (mayRaise || level === used) return undefined;
  const raise = `the stores are at feature level ${used}, and the recovered cluster would be at level ${level}`;
  const consent = "Pass --raise-feature-level to accept that";
  const unknown = [...stores.filter(isUnregistered).map(({ id }) => id), ...survey.missingStores];
  return unknown.length === 0
    ? undefined
    : `${raise}, so these stopped or missing stores could join only with a release that supports it: ${unknown.join(", ")}. ${consent}, or ${keep(Math.max(used, OLDEST_LEVEL))}`;
}
