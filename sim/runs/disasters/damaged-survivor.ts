/** A table of a surviving store rots, and the store notices that before unsafe recovery begins. */
import { keyRangeOf } from "../../../engine/base/range-set.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { rangeOf } from "../../../engine/storage/lsm/compaction/tiering.ts";
import { findTable } from "../../../engine/storage/lsm/damage.ts";
import { isExposed } from "../../../engine/storage/lsm/exposure.ts";
import { rangesMeet } from "../../../engine/storage/lsm/version.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { verifyTable } from "../../../engine/storage/table/verify.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { below, chance, pick } from "../../base/random.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { tablesOf } from "../../checkers/named-tables.ts";
import { replacedRangesOf } from "../../checkers/survivors.ts";
import { replicasOf } from "../../cluster/replicas.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import type { Script } from "./disaster.ts";

export function* damageSurvivor(world: World, survivors: readonly StoreMachine[]): Script {
  const random = seededDraws(world.decisions, "disaster/damage");
  if (!chance(random, 600_000)) return;
  const machine = pick(random, survivors);
  // A region that keeps its quorum is not recovered, and might have no other complete copy.
  const isRecovered = ({ region: { peers }, configuration }: Replica): boolean =>
    2 * peers.filter(({ storeId }) => survivors.some(({ id }) => id === storeId)).length <
    configuration.voters.length;
  const tables = tablesOf(machine).filter((table) => {
    const replicas = replicasIn(machine, rangeOf(table));
    return table.entries > 0 && replicas.length > 0 && replicas.every(isRecovered);
  });
  if (tables.length === 0) return;
  const table = pick(random, tables);
  const file = tableFile(table.number);
  machine.disk.flip(file, below(random, table.size), 1);
  narrateNow(world, "fault", `${machine.name}: a bit of ${file} flips`);
  const [damage] = verifyTable(machine.disk.observer(), table);
  if (damage === undefined) return;
  if (survivors.length > 1) replacedRangesOf(world).set(machine, damage);
  for (; ; yield "a store to record its damage") {
    const { state } = machine;
    if (state === undefined) continue;
    const stack = stackOf(state.storage);
    const isLive = findTable(stack, table.number) !== undefined && isExposed(stack, damage, damage);
    if (!isLive || state.storage.tree.unreadable.includes(table.number)) return;
    // As if a compaction had met it.
    const events = [...state.disk.events, { type: "damaged", damage } as const];
    machine.state = { ...state, disk: { ...state.disk, events } };
  }
}

const replicasIn = (machine: StoreMachine, range: KeyRange): readonly Replica[] =>
  replicasOf(machine).filter(
    ({ region }) => region.peers.length > 0 && rangesMeet(keyRangeOf(region), range),
  );
