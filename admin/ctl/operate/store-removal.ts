/** `store remove`, `cancel-removal` and `remove-tombstones`. */
import { allows, type FeatureLevel } from "../../../engine/base/features.ts";
import type { Overview, StoreRow } from "../../../engine/placement/admin/dashboard-types.ts";
import { type Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { MIB } from "../../../runtime/dashboard/stores.ts";
import { printable } from "../../../runtime/printable.ts";
import { plural } from "../../../runtime/text.ts";
import { CommandError, EXIT } from "../../cli/failure.ts";
import { pdRequest } from "../../cli/pd-http.ts";
import { probe } from "../live/health.ts";
import { usage } from "../live/input.ts";
import { note } from "../live/output.ts";
import { type Session, withSession } from "../live/session.ts";
import { fetchStores } from "../live/topology.ts";
import {
  change,
  guard,
  notFound,
  type OperateFlags,
  poll,
  type Progress,
  read,
  report,
} from "./api.ts";
import { type Move, moveProblems } from "./capacity.ts";
import { checkRegions, hasPeerOn } from "./probe-regions.ts";
import { allRegions, allStores, fetchRules, isKept } from "./survey.ts";

export interface RemovalFlags extends OperateFlags {
  readonly lost?: true;
}

const isTombstone = ({ state }: Store): boolean => state === StoreState.Tombstone;
const namesOf = (ids: readonly number[]): string => `store ${ids.join(", ")}`;

/** By id or address. */
export function findStore(stores: readonly Store[], name: string): Store {
  const found = stores.filter(
    (store) => String(store.id) === name || (store.address === name && !isTombstone(store)),
  );
  if (found.length > 1)
    usage(`${namesOf(found.map(({ id }) => id))} have the address ${name}: give an id`);
  return found[0] ?? notFound(`store ${name}`);
}

/** Repeating it for a store that is being removed only shows the progress. */
export async function removeStores(names: readonly string[], flags: RemovalFlags): Promise<void> {
  if (flags.lost && !names.every((name) => /^\d+$/.test(name)))
    usage("--lost needs a store's id, because its replacement may have the same address");
  const ids = await withSession(flags, async (session) => {
    const stores = await allStores(session);
    const named = [...new Set(names.map((name) => findStore(stores, name)))];
    const leaving = named.filter((store) =>
      flags.lost ? !store.physicallyDestroyed && !isTombstone(store) : isKept(store),
    );
    if (leaving.length > 0)
      await guard(flags, `remove ${namesOf(leaving.map(({ id }) => id))}`, () =>
        removalProblems(session, stores, leaving, flags),
      );
    for (const { id } of leaving)
      await change(session, "DELETE", `store/${id}${flags.lost ? "?force" : ""}`);
    return named.map(({ id }) => id);
  });
  report(flags, await poll(flags, (session) => progressOf(session, ids)), { stores: ids });
}

async function removalProblems(
  session: Session,
  stores: readonly Store[],
  leaving: readonly Store[],
  flags: RemovalFlags,
): Promise<readonly string[]> {
  const ids = leaving.map(({ id }) => id);
  const rows = await fetchStores(session);
  const failures = await Promise.all(rows.map((row) => probe(row, session.connection)));
  const serving = rows.filter((_, i) => failures[i] === undefined);
  const running = serving.filter(({ id }) => ids.includes(id)).map(({ id }) => id);
  if (flags.lost && running.length > 0)
    return [`${namesOf(running)} still serves, so remove it without --lost`];
  // A store that runs keeps voting until its replicas have moved.
  const question = { concerns: hasPeerOn(ids), absent: flags.lost ? ids : [] };
  const quorums = await checkRegions(session, stores, question);
  if (quorums.length > 0)
    return [
      ...quorums,
      "start the stores that are down, or if they are lost, use rutile ctl unsafe-recovery",
    ];
  const shortages = await capacityProblems(session, stores, ids, serving);
  if (shortages.length === 0) return [];
  const down = failures.filter((failure) => failure !== undefined);
  if (!flags.lost)
    return [...shortages, ...down, `${down.length > 0 ? "start or " : ""}add a store first`];
  // The replacement may need the address, which only this removal frees.
  note(flags, `warning: start another store: ${printable(shortages.join("; "))}`);
  return [];
}

async function capacityProblems(
  session: Session,
  stores: readonly Store[],
  ids: readonly number[],
  serving: readonly StoreRow[],
): Promise<readonly string[]> {
  const schedule = await read<{ "low-space-ratio": number }>(session, "config/schedule");
  const spare = 1 - schedule["low-space-ratio"];
  const room = new Map(
    serving.map((row) => [row.id, row.availableBytes - spare * row.capacityBytes]),
  );
  const regions = new Map((await allRegions(session)).map(({ region }) => [region.id, region]));
  const moves: Move[] = [];
  // Earlier removals need room too.
  for (const from of stores.filter(
    ({ id, state }) => ids.includes(id) || state === StoreState.Offline,
  )) {
    const held = await read<{ regions: readonly { id: number; approximate_size: number }[] }>(
      session,
      `regions/store/${from.id}`,
    );
    for (const { id, approximate_size: size } of held.regions) {
      const region = regions.get(id);
      if (region !== undefined) moves.push({ region, from, bytes: size * MIB });
    }
  }
  const remaining = stores.filter(
    (one) => isKept(one) && room.has(one.id) && !ids.includes(one.id),
  );
  return moveProblems(moves, await fetchRules(session), remaining, room);
}

async function progressOf(session: Session, ids: readonly number[]): Promise<Progress> {
  const rows = (await fetchStores(session)).filter(({ id }) => ids.includes(id));
  if (rows.length === 0) return { isDone: true, text: `${namesOf(ids)} removed` };
  const kept = rows.find(({ state }) => state !== "Offline");
  if (kept !== undefined)
    throw new CommandError(EXIT.negative, `the removal of store ${kept.id} was cancelled`);
  const states = rows.map(
    ({ id, replicas }) => `store ${id} is being removed: ${plural(replicas, "replica")} left`,
  );
  const { health } = await pdRequest<Overview>(session.connection, "/dashboard/api/overview");
  const obstacles = health.problems.filter((one) => one.includes("no operator can be made"));
  return { isDone: false, text: [...states, ...obstacles.slice(0, 1)].join("; ") };
}

export async function cancelRemoval(name: string, flags: OperateFlags): Promise<void> {
  const text = await withSession(flags, async (session) => {
    const { id } = findStore(await allStores(session), name);
    await change(session, "POST", `store/${id}/state?state=Up`);
    return `store ${id} stays`;
  });
  report(flags, { isDone: true, text });
}

export async function removeTombstones(flags: OperateFlags): Promise<void> {
  const stores = await withSession(flags, async (session) => {
    const ids = (await allStores(session)).filter(isTombstone).map(({ id }) => id);
    if (ids.length === 0) return ids;
    await guard(flags, "remove the tombstones", async () => {
      const { level } = await read<{ level: FeatureLevel }>(session, "feature-level");
      return allows(level, "removed_stores")
        ? []
        : [`at feature level ${level}, their stores could return`];
    });
    await change(session, "DELETE", "stores/remove-tombstone");
    return ids;
  });
  report(
    flags,
    { isDone: true, text: `${plural(stores.length, "tombstone")} removed` },
    { stores },
  );
}
