/** `store remove`, `cancel-removal` and `remove-tombstones`. */
import { allows, type FeatureLevel } from "../../../engine/base/features.ts";
import { type Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { plural } from "../../../runtime/text.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { usage } from "../live/input.ts";
import { note } from "../live/output.ts";
import { type Session, withSession } from "../live/session.ts";
import { fetchStores } from "../live/topology.ts";
import {
  change,
  countdown,
  guard,
  notFound,
  onInterrupt,
  type OperateFlags,
  poll,
  type Progress,
  read,
  report,
} from "./api.ts";
import { isAt } from "./nodes.ts";
import { approve } from "./redundancy.ts";
import { stallCauses } from "./stalls.ts";
import { allStores, isKept } from "./survey.ts";

export interface RemovalFlags extends OperateFlags {
  readonly lost?: true;
}

const isTombstone = ({ state }: Store): boolean => state === StoreState.Tombstone;
const namesOf = (ids: readonly number[]): string => `store ${ids.join(", ")}`;

/** Finds a store by its id or address. */
export function findStore(stores: readonly Store[], name: string): Store {
  const found = stores.filter(
    (store) => String(store.id) === name || (store.address === name && !isTombstone(store)),
  );
  if (found.length > 1)
    usage(`${namesOf(found.map(({ id }) => id))} have the address ${name}: give an id`);
  return found[0] ?? notFound(`store ${name}`);
}

/** Also all stores of a host, and the tombstones of an address or host without other stores. */
function storesNamed(
  stores: readonly Store[],
  name: string,
  flags: OperateFlags,
): readonly Store[] {
  const byId = stores.filter(({ id }) => String(id) === name);
  if (byId.length > 0 || /^\d+$/.test(name)) return [findStore(stores, name)];
  const found = stores.filter(({ address }) => isAt(name, address));
  const present = found.filter((store) => !isTombstone(store));
  if (present.length === 0) return found.length > 0 ? found : notFound(`store ${name}`);
  for (const { id, address } of present) {
    findStore(stores, address);
    const earlier = found.find((one) => isTombstone(one) && one.address === address);
    if (earlier !== undefined)
      note(flags, `warning: store ${earlier.id} was removed, and store ${id} has its address now`);
  }
  return present;
}

/** Repeating it for a store that is being removed only shows the progress. */
export async function removeStores(names: readonly string[], flags: RemovalFlags): Promise<void> {
  if (flags.lost && !names.every((name) => /^\d+$/.test(name)))
    usage("--lost needs a store's id, because its replacement may have the same address");
  const left = countdown(flags);
  const ids = await withSession(flags, async (session) => {
    const stores = await allStores(session);
    const named = [...new Set(names.flatMap((name) => storesNamed(stores, name, flags)))];
    const leaving = named
      .filter((store) =>
        flags.lost ? !store.physicallyDestroyed && !isTombstone(store) : isKept(store),
      )
      .map(({ id }) => id);
    if (leaving.length > 0)
      await approve(session, flags, `remove ${namesOf(leaving)}`, {
        type: "remove_stores",
        stores: leaving,
        isLost: flags.lost === true,
      });
    for (const id of leaving)
      await change(session, "DELETE", `store/${id}${flags.lost ? "?force" : ""}`);
    return named.map(({ id }) => id);
  });
  const undo = flags.lost ? "" : "; rutile ctl store cancel-removal ends it";
  const waiting = poll(left(), (session) => progressOf(session, ids, flags));
  const progress = await onInterrupt(`the removal of ${namesOf(ids)} continues${undo}`, waiting);
  report(flags, progress, { stores: ids });
}

async function progressOf(
  session: Session,
  ids: readonly number[],
  { wait }: OperateFlags,
): Promise<Progress> {
  const rows = (await fetchStores(session)).filter(({ id }) => ids.includes(id));
  if (rows.length === 0) return { isDone: true, text: `${namesOf(ids)} removed` };
  const kept = rows.find(({ state }) => state !== "Offline");
  if (kept !== undefined)
    throw new CommandError(EXIT.negative, `the removal of store ${kept.id} was cancelled`);
  const states = rows.map(
    ({ id, replicas }) => `store ${id} is being removed: ${plural(replicas, "replica")} left`,
  );
  const causes = await stallCauses(session, wait !== undefined, rows[0]!.id);
  return { isDone: false, text: [...states, ...causes].join("; ") };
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
