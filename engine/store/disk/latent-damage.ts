/**
 * Damage that no request has met. Its replicas keep serving, but count as damaged for PD and for
 * `may-stop`. `damage.ts` repeats its reads, and `verification/repair.ts` replaces the replicas.
 */
import { keyRangeOf } from "../../base/range-set.ts";
import { within } from "../../base/range.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import type { Replica } from "../../region/replica.ts";
import { isExposed } from "../../storage/lsm/exposure.ts";
import { rangesMeet, tableNumbered } from "../../storage/lsm/version.ts";
import { stackOf, type StorageState } from "../../storage/state.ts";
import type { TableDamage } from "../../storage/table/types.ts";
import type { Uses } from "../context.ts";
import type { DiskTurn } from "./turn.ts";
import { coverAll } from "../../storage/lsm/range-tombstones.ts";

/** Verification waits while this many places are known. Jobs may add as many again. */
export const MAX_LATENT = 128;

export const latentDamage = ({ tree }: StorageState): readonly TableDamage[] =>
  tree.verifying.damage;

/** The first that a read of the region can reach. */
export const latentDamageIn = (storage: StorageState, region: Region): TableDamage | undefined =>
  latentDamage(storage).find((damage) => reaches(storage, damage, region));

const reaches = (storage: StorageState, damage: TableDamage, region: Region): boolean =>
  rangesMeet(damage, keyRangeOf(region)) &&
  tableNumbered(storage.tree.version, damage.table) !== undefined &&
  isExposed(stackOf(storage), damage, within(damage, keyRangeOf(region)));

/** The replicas in service that have some, in ascending order of region id. */
export function replicasToRepair({ storage, replicas }: Uses<DiskTurn>): readonly Replica[] {
  const found = new Set<Replica>();
  for (const damage of latentDamage(storage)) {
    for (const replica of replicas.overlapping(damage.start, damage.end)) {
      if (replica.damaged !== undefined || found.has(replica)) continue;
      if (reaches(storage, damage, replica.region)) found.add(replica);
    }
  }
  return [...found].sort((a, b) => a.region.id - b.region.id);
}

/** The list with `found`, which joins the damage of the block before it. Logs a new place. */
export function withLatentDamage(turn: DiskTurn, found: TableDamage): readonly TableDamage[] {
  const known = latentDamage(turn.storage);
  const ofTable = known.filter(({ table }) => table === found.table);
  if (ofTable.some((one) => coverAll([one], found)) || known.length >= 2 * MAX_LATENT) return known;
  const before = ofTable.find(({ end, offset }) => end === found.start && offset < found.offset);
  if (before !== undefined)
    return known.map((one) => (one === before ? { ...one, end: found.end } : one));
  const { file, offset, detail } = found;
  const message =
    "a table is damaged: its replicas keep serving, and are replaced if an intact one exists";
  turn.effects.push({ type: "log", level: "error", message, fields: { file, offset, detail } });
  return [...known, found];
}
