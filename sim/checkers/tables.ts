/**
 * Tables: what a store's newest version names is on its disk, whole to the last byte, unless the
 * run itself has damaged that file.
 */
import { verifyTable } from "../../engine/storage/table/verify.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { isExplained, tablesOf } from "./named-tables.ts";
import { checkLackingTables } from "./staging.ts";
import { passed, violated, atEnd } from "./verdict.ts";
import { on } from "../kernel/run-state.ts";
import { REPLICA_CHANGED } from "../kernel/events.ts";

export function watchTables(world: World): void {
  on(world, REPLICA_CHANGED, (_, machine, before, replica) => {
    if (replica.damaged !== before?.damaged) checkDamage(world, machine, replica);
  });
  atEnd(world, checkTables);
}

/**
 * A replica has been taken out of service, as its data is damaged. The engine mends that by itself,
 * so whoever looks at results only would never hear of tables that the engine itself has lost.
 */
export function checkDamage(world: World, machine: StoreMachine, replica: Replica): void {
  const { damaged, region } = replica;
  if (damaged === undefined || checkLackingTables(world, machine, replica)) return;
  const { file, offset, detail } = damaged;
  // A store that has been started again knows that there was damage, and no more where.
  const { harmed } = machine.disk;
  if (file === "" ? harmed.size > 0 : harmed.has(file)) return passed(world, "tables");
  violated(
    world,
    "tables",
    `${machine.name} takes region ${region.id} out of service for ${file} at ${offset}: ` +
      `${detail}; no fault has damaged that file`,
    { nodes: [machine.name], group: region.id },
  );
}

/** When all has converged: every table of every store. */
export function checkTables(world: World): void {
  for (const machine of world.stores) {
    for (const meta of tablesOf(machine)) {
      const [damage] = verifyTable(machine.disk.observer(), meta);
      if (damage === undefined || isExplained(machine, damage)) passed(world, "tables");
      else {
        const { file, offset, detail } = damage;
        const text = `${machine.name}: ${file} at ${offset}: ${detail}`;
        violated(world, "tables", text, { nodes: [machine.name] });
        return;
      }
    }
  }
}
