/**
 * Damage to tables at rest: a bit flips, a sector cannot be read any more, a write lands in another
 * table than its own. Which store may be hit is for the damage budget to say.
 */
import { withheld } from "../cluster/fault-limits.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { below, chance, pick, type Random } from "../base/random.ts";
import type { FileName } from "../../engine/storage/disk.ts";
import { tableFile } from "../../engine/storage/table/file.ts";
import { tablesOf } from "../checkers/named-tables.ts";
import { expendable } from "../liveness/damage-budget.ts";
import type { InjectedFault, TimedFault } from "./definition.ts";
import { replicasOf } from "../cluster/replicas.ts";
import { PeerRole } from "../../engine/protocol/gen/metapb.ts";

export type Damage = "rot" | "bad_sector" | "stray_write";

export interface DamageFaultEvent {
  readonly type: Damage;
  readonly machine: string;
  readonly file: string;
  readonly offset: number;
  /** Which bit of the byte rots, from 0 to 7. */
  readonly bit: number;
  /** Ignores the damage budget, so data may be lost. */
  readonly regardless: boolean;
}

const FIELDS = {
  machine: "text",
  file: "text",
  offset: "number",
  bit: "number",
  regardless: "flag",
} as const;

interface DamageSpec {
  readonly type: "damage";
  readonly kinds: readonly Damage[];
  readonly regardless?: boolean;
  /** With `regardless`: all stores but the first may be damaged at once. */
  readonly sparesFirst?: boolean;
}

export const DAMAGE: TimedFault<DamageSpec, DamageFaultEvent> = {
  types: ["damage"],
  events: { rot: FIELDS, bad_sector: FIELDS, stray_write: FIELDS },
  draw(world, random, { kinds, regardless = false, sparesFirst = false }) {
    const event = drawDamage(world, kinds, regardless, random);
    const first = world.stores[0]!;
    if (sparesFirst && (event?.machine === first.name || !votesEverywhere(world, first)))
      return undefined;
    return event;
  },
  inject: damage,
  describe: ({ type, machine, file, offset }) =>
    ({
      rot: `${machine}: a bit of ${file} flips at ${offset}`,
      bad_sector: `${machine}: the sector of ${file} at ${offset} cannot be read any more`,
      stray_write: `${machine}: the next write to a table lands in ${file} at ${offset}`,
    })[type],
  isMild: () => true,
};

const votesEverywhere = (world: World, { id }: StoreMachine): boolean =>
  world.stores
    .flatMap(replicasOf)
    .every(({ region }) =>
      region.peers.some(({ storeId, role }) => storeId === id && role === PeerRole.Voter),
    );

export function drawDamage(
  world: World,
  kinds: readonly Damage[],
  regardless: boolean,
  random: Random,
): DamageFaultEvent | undefined {
  const stores = damageable(world, regardless);
  if (stores.length === 0) return withheld(world, "damage", "no running store has a copy to spare");
  const candidates = stores.flatMap((machine) => {
    const files = wholeFilesOf(machine);
    return files.length > 0 ? [{ machine, files }] : [];
  });
  if (candidates.length === 0) return undefined;
  const { machine, files } = pick(random, candidates);
  const { file, size } = pick(random, files);
  const offset = below(random, size);
  const type = pick(random, kinds);
  const bit = below(random, 8);
  // A block that lands where another block begins is whole in itself, and still not the one.
  const at = type === "stray_write" && chance(random, 500_000) ? 0 : offset;
  return { type, machine: machine.name, file, offset: at, bit, regardless };
}

/** The stores whose tables may be damaged now. */
const damageable = (world: World, regardless: boolean): readonly StoreMachine[] =>
  regardless ? world.stores.filter(({ status }) => status === "up") : expendable(world);

/** Does it where that is still allowed. */
export function damage(world: World, faultEvent: DamageFaultEvent): InjectedFault | undefined {
  const { regardless } = faultEvent;
  const machine = damageable(world, regardless).find(({ name }) => name === faultEvent.machine);
  if (machine === undefined) return undefined;
  const whole = wholeFilesOf(machine).find(({ file }) => file === faultEvent.file);
  if (whole === undefined || faultEvent.offset >= whole.size) return undefined;
  const { file } = whole;
  const { type, offset, bit } = faultEvent;
  const { disk } = machine;
  if (type === "rot") disk.flip(file, offset, 1 << bit);
  else if (type === "bad_sector") disk.spoil(file, offset);
  else disk.misdirect(file, offset, "table-");
  return { end: undefined };
}

/** The tables of a store that are on its disk, as whole as they should be. */
function wholeFilesOf(machine: StoreMachine): { file: FileName; size: number }[] {
  return tablesOf(machine).flatMap(({ number, size }) => {
    const file = tableFile(number);
    const whole = machine.disk.synced(file) && machine.disk.size(file) === size;
    return whole ? [{ file, size }] : [];
  });
}
