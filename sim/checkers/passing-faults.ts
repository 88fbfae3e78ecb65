/**
 * A passing fault leaves no damage: a running store whose disk is intact ends each quarantine by
 * itself, even if another replica could send a snapshot.
 */
import type { Damaged } from "../../engine/region/replica.ts";
import { MAX_REREAD_MS, REREAD_MS } from "../../engine/store/disk/damage.ts";
import { replicasOf } from "../cluster/replicas.ts";
import { REPLICA_CHANGED, STORE_STEPPED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { checkName, passed, violated } from "./verdict.ts";

const CHECK = checkName("passing faults");
/** Counted in ticks at which the store waits for no disk, so pauses and slow disks do not count. */
const ROUNDS = 5;

/** Once the store has had time to repeat a failed read, that read explains no new quarantine. */
function expireMisreads(world: World): void {
  const calmMs = new Map<StoreMachine, number>();
  on(world, STORE_STEPPED, (_, { machine, inputs, after }) => {
    const { disk } = machine;
    if (disk.misread.size === 0) return;
    if (disk.readFault !== undefined || replicasOf(machine).some(({ damaged }) => damaged)) {
      calmMs.delete(machine);
      return;
    }
    if (disk.busy || after.waiters.bytes > 0 || !inputs.some(({ type }) => type === "tick")) return;
    const ms = (calmMs.get(machine) ?? 0) + after.config.tickMs;
    calmMs.set(machine, ms);
    if (ms <= ROUNDS * REREAD_MS) return;
    calmMs.delete(machine);
    disk.misread.clear();
  });
}

export function watchPassingFaults(world: World): void {
  expireMisreads(world);
  const watched = new Set<StoreMachine>();
  const ticks = new WeakMap<Damaged, number>();
  const pauses = new WeakMap<Damaged, number>();
  on(world, REPLICA_CHANGED, (_, machine, before, { damaged }) => {
    if (damaged !== undefined) watched.add(machine);
    else if (before?.damaged !== undefined) passed(world, CHECK);
  });
  on(world, STORE_STEPPED, (_, { machine, inputs, after }) => {
    if (!watched.has(machine) || !inputs.some(({ type }) => type === "tick")) return;
    const { disk, name } = machine;
    const quarantined = replicasOf(machine).filter(({ damaged }) => damaged !== undefined);
    if (quarantined.length === 0) watched.delete(machine);
    const isFaulty = disk.readFault !== undefined || disk.damaged().length > 0;
    if (!isFaulty && (disk.busy || after.waiters.bytes > 0)) return;
    if (!after.disk.opened || after.disk.failure !== undefined) return;
    for (const { damaged, region, raft } of quarantined) {
      // After a slow failure the store pauses, and a pause of its process can look like one.
      const { rereadMs, rereadAt } = after.disk;
      const isExcused = isFaulty || raft.restoring !== undefined;
      if (isExcused) pauses.delete(damaged!);
      else if (rereadMs > REREAD_MS && after.leases.tickedAt! < rereadAt) {
        const pausedMs = (pauses.get(damaged!) ?? 0) + after.config.tickMs;
        pauses.set(damaged!, pausedMs);
        if (pausedMs <= MAX_REREAD_MS) continue;
      }
      const count = isExcused ? 0 : (ticks.get(damaged!) ?? 0) + 1;
      ticks.set(damaged!, count);
      if (count * after.config.tickMs <= ROUNDS * REREAD_MS) continue;
      const text = `${name} keeps region ${region.id} quarantined (${damaged!.detail}), although all its files are readable`;
      return violated(world, CHECK, text, { nodes: [name], group: region.id });
    }
  });
}
