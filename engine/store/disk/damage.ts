/** Quarantines the replicas in which a step has found corruption. */
import { concerned } from "../../region/damage.ts";
import { drive } from "../../region/drive.ts";
import { quarantine } from "../../region/quarantine.ts";
import type { DiskTurn } from "./turn.ts";

/**
 * Returns true if a replica was quarantined. The scheduler must then run again to fail its writes.
 */
export function quarantineDamaged(turn: DiskTurn): boolean {
  let found = false;
  for (let damage = turn.damage.pop(); damage !== undefined; damage = turn.damage.pop()) {
    for (const replica of concerned(turn, damage)) {
      drive(turn, quarantine(turn, replica, damage), { type: "request_snapshot" });
      found = true;
    }
  }
  return found;
}
