/** `strictly-match-label`: the labels that a new store must have, and the ones that it may. */
import { NODE_LABEL } from "../../base/node-labels.ts";
import { type Store, StoreState } from "../../protocol/gen/metapb.ts";
import { labelValue } from "./rules.ts";
import type { Settings } from "./settings.ts";

/**
 * Why `store` may not join. A store that has served is never refused, even if a rebuilt catalog
 * lacks it. Nor is a further store of its node, which would stop the whole process.
 */
export function strictLabelProblem(
  settings: Settings,
  stores: readonly Store[],
  store: Store,
): string | undefined {
  if (!settings["strictly-match-label"] || store.directoryMark > 0) return undefined;
  const node = labelValue(store.labels, NODE_LABEL);
  const isKnown = ({ id, address, state }: Store): boolean =>
    id === store.id || (address === node && address !== store.address && state === StoreState.Up);
  if (stores.some(isKnown)) return undefined;
  const wanted = settings["location-labels"];
  const allowed = new Set([...wanted, "engine"].map((key) => key.toLowerCase()));
  const problems = [
    ...wanted.filter((key) => labelValue(store.labels, key) === "").map((key) => `lacks ${key}`),
    ...store.labels
      .filter(({ key }) => !allowed.has(key.toLowerCase()) && !key.startsWith("rutile-"))
      .map(({ key }) => `has ${key}`),
  ];
  if (problems.length === 0) return undefined;
  return (
    `strictly-match-label asks for exactly the location labels [${wanted.join(", ")}], ` +
    `but the store ${problems.join(" and ")}; correct its --labels`
  );
}
