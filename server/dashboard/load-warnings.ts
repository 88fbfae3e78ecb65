/**
 * Advice about load, from the last heartbeats of the live stores. It never changes the cluster's
 * status. It names keys, so only the routes for administrators may serve it.
 */
import * as idMap from "../../engine/base/id-map.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import { byId } from "../../engine/placement/catalog/registry.ts";
import type {
  AdmissionReport,
  HotspotReport,
  UnsplittableRegion,
} from "../../engine/protocol/gen/pdpb.ts";
import { plural, sizeText } from "../../runtime/text.ts";
import { isStoreLive } from "./stores.ts";
import { keyText } from "./text.ts";

const MAX_OF_A_KIND = 8;
/** A store whose requests wait this long counts as overloaded, even if it refuses none. */
const LONG_WAIT_MS = 100;
/** A few requests are also dropped without an overload, because their callers cancel them. */
const MIN_REFUSED = 10;
const MIN_REFUSED_SHARE = 0.01;

export function loadWarnings(context: CallContext): readonly string[] {
  const overloads: string[] = [];
  const unusedCores: string[] = [];
  const hotspots: string[] = [];
  const largeRegions: string[] = [];
  for (const { id } of context.catalog.stores) {
    const load = idMap.get(context.leadership.lastContact, id)?.load;
    if (load === undefined || !isStoreLive(context, id)) continue;
    const { admission } = load;
    if (admission !== undefined && isOverloaded(admission))
      overloads.push(describeOverload(id, admission, load.hotspots.length > 0));
    if (load.needsCores) unusedCores.push(describeUnusedCores(id));
    hotspots.push(...load.hotspots.map((hotspot) => describeHotspot(context, id, hotspot)));
    largeRegions.push(
      ...load.unsplittableRegions.flatMap(
        (region) => describeLargeRegion(context, id, region) ?? [],
      ),
    );
  }
  return [
    ...firstOf(overloads, "more overloaded store"),
    ...firstOf(unusedCores, "more saturated store"),
    ...firstOf(hotspots, "more hotspot"),
    ...firstOf(largeRegions, "more oversized region"),
  ];
}

const isOverloaded = ({ admitted, refused, waitMs }: AdmissionReport): boolean =>
  waitMs >= LONG_WAIT_MS ||
  refused >= Math.max(MIN_REFUSED, MIN_REFUSED_SHARE * (admitted + refused));

const firstOf = (lines: readonly string[], noun: string): readonly string[] =>
  lines.length <= MAX_OF_A_KIND
    ? lines
    : [...lines.slice(0, MAX_OF_A_KIND), plural(lines.length - MAX_OF_A_KIND, noun)];

function describeOverload(
  store: number,
  { seconds, waitMs, admitted, refused }: AdmissionReport,
  hasHotspot: boolean,
): string {
  const share = `${refused.toLocaleString("en")} of ${plural(admitted + refused, "request")}`;
  return (
    `store ${store} is overloaded: in the last ${seconds} s it refused or dropped ${share}, and the mean wait was ${waitMs} ms. ` +
    `${hasHotspot ? "Spread its hot keys" : "Add stores"}, lower the load, or give batch jobs priority: "low"`
  );
}

const describeUnusedCores = (store: number): string =>
  `store ${store} is saturated, while other cores of its machine are idle. A store uses one core: restart its tikv-server with --stores auto`;

function describeHotspot(
  { catalog }: CallContext,
  store: number,
  { regionId, isSequence, isRawPrefix, key }: HotspotReport,
): string {
  const place = `${keyText(key, catalog)} in region ${regionId}`;
  if (isRawPrefix)
    return `store ${store} is saturated by raw keys that begin like ${place}. A split between them would break transactional scans of other clients: vary their first eight bytes, or set coprocessor.raw-borders in a cluster without transactions`;
  return isSequence
    ? `store ${store} is saturated by ascending or descending keys near ${place}. More stores do not help: begin these keys with a hash or a shard number`
    : `store ${store} is saturated by the hot key ${place}. No split divides a key: spread its writes over several keys, and cache its value or use replica reads`;
}

/** Undefined if the store no longer leads the region. */
function describeLargeRegion(
  { catalog, leadership }: CallContext,
  store: number,
  { regionId, key }: UnsplittableRegion,
): string | undefined {
  const info = byId(leadership.registry, regionId);
  if (info?.leader?.storeId !== store) return undefined;
  return (
    `region ${regionId} is too large (${sizeText(info.approximateBytes)}) and cannot be split, because the versions of the key ${keyText(key, catalog)} stay together. ` +
    "Overwrite that key less often, or shorten gc.life-time. For raw keys in a cluster without transactions, set coprocessor.raw-borders"
  );
}
