/**
 * A store serves every region and read that waits for it, also while other servers have
 * faults. Only a fault of its own disk excuses it. Time is counted in its ticks, so that pauses and
 * a slow processor do not count.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { STORE_STEPPED, type StoreTransition } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { verify } from "../published-step.ts";
import { hasDiskFault } from "./nearby-faults.ts";

const AUDIT_MS = 400;

interface Service {
  readonly text: (id: number) => string;
  /** Who waits, each with a value that changes when it is served. */
  readonly waiters: (state: StoreState, replicas: readonly Replica[]) => Map<number, unknown>;
  /** The longest wait. */
  readonly patienceMs: (state: StoreState) => number;
  /** A longer wait is allowed until one of the others has been served so many times. */
  readonly overtakings: number;
}

const leaders = (replicas: readonly Replica[]): readonly Replica[] =>
  replicas.filter(({ raft }) => raft.role === "leader");

const SERVICES: readonly Service[] = [
  {
    text: (ticket) => `runs no slice of read ${ticket}`,
    waiters: ({ readPool }) => new Map(readPool.tasks.map((task) => [task.ticket, task.slices])),
    // The scan of a backup yields to clients for five seconds.
    patienceMs: () => 6000,
    overtakings: 0,
  },
  {
    text: (region) => `does not measure region ${region} after a write`,
    waiters: ({ sizes }, replicas) =>
      new Map(
        leaders(replicas).flatMap(({ region, applied }) => {
          const measured = idMap.get(sizes.known, region.id)?.applied;
          return measured === applied ? [] : [[region.id, measured]];
        }),
      ),
    patienceMs: ({ config: { split, tickMs }, replicas }) =>
      split.checkMs === 0 ? Infinity : 2000 + 2 * (split.checkMs + replicas.byId.size * tickMs),
    overtakings: 0,
  },
  {
    text: (region) => `sends no heartbeat of region ${region}`,
    waiters: ({ replicas: { activity } }, replicas) =>
      new Map(
        leaders(replicas)
          .filter(({ region }) => idMap.has(activity.awake, region.id))
          .map(({ region, reportedAt }) => [region.id, reportedAt]),
      ),
    // A heartbeat waits for the last one, which PD may not answer.
    patienceMs: ({ config }) => 5000 + 2 * config.regionHeartbeatMs,
    overtakings: 4,
  },
  {
    text: (region) => `makes no snapshot of region ${region}`,
    waiters: (_, replicas) =>
      new Map(
        replicas
          .filter(({ outgoing, generation }) => outgoing.length > 0 && generation === undefined)
          .map(({ region, outgoing }) => [region.id, outgoing[0]!.since]),
      ),
    patienceMs: () => 2000,
    overtakings: 3,
  },
  {
    text: (region) => `lets region ${region} wait for an election or a wake-up`,
    // The entry of a wake-up is replaced whenever its reason recurs, which does not serve it.
    waiters: ({ replicas }) =>
      new Map(
        idMap
          .values(replicas.activity.queued)
          .map((entry) => [entry.region, entry.reason === "election" ? entry : "wake-up"]),
      ),
    patienceMs: () => 2000,
    overtakings: 4,
  },
];

interface Wait {
  readonly value: unknown;
  readonly sinceMs: number;
  readonly sinceUs: number;
  /** How often each of the others has been served meanwhile. */
  served?: Map<number, number>;
}

/** What is known about one process. */
interface Observed {
  readonly incarnation: number;
  tickedMs: number;
  auditedMs: number;
  readonly waits: Map<number, Wait>[];
}

export function watchStarvation(world: World): void {
  const processes = new Map<Machine, Observed>();
  on(world, STORE_STEPPED, (_, step) => {
    const { machine, after, inputs } = step;
    if (after.pd.registration.type !== "joined" || !inputs.some((one) => one.type === "tick"))
      return;
    const { incarnation } = machine;
    if (processes.get(machine)?.incarnation !== incarnation)
      processes.set(machine, { incarnation, tickedMs: 0, auditedMs: 0, waits: [] });
    const seen = processes.get(machine)!;
    seen.tickedMs += after.config.tickMs;
    if (seen.tickedMs - seen.auditedMs < AUDIT_MS) return;
    seen.auditedMs = seen.tickedMs;
    audit(world, step, seen);
  });
}

function audit(world: World, { machine, after }: StoreTransition, seen: Observed): void {
  const replicas = idMap.values(after.replicas.byId);
  for (const [i, { text, waiters, patienceMs, overtakings }] of SERVICES.entries()) {
    const now = waiters(after, replicas);
    const waits = (seen.waits[i] ??= new Map<number, Wait>());
    const served = [...waits.keys()].filter(
      (id) => !now.has(id) || now.get(id) !== waits.get(id)!.value,
    );
    for (const id of served) waits.delete(id);
    for (const [id, value] of now) {
      const wait = waits.get(id);
      if (wait === undefined || hasDiskFault(world, machine, wait.sinceUs)) {
        waits.set(id, { value, sinceMs: seen.tickedMs, sinceUs: world.timeUs });
        continue;
      }
      const others = (wait.served ??= new Map<number, number>());
      for (const other of served) others.set(other, (others.get(other) ?? 0) + 1);
      // Ticks can come early.
      const elapsedMs = Math.floor((world.timeUs - wait.sinceUs) / 1000);
      const waitedMs = Math.min(seen.tickedMs - wait.sinceMs, elapsedMs);
      const isStarved =
        waitedMs > patienceMs(after) && Math.max(0, ...others.values()) >= overtakings;
      const problem = isStarved ? `${text(id)} for ${waitedMs} ms` : undefined;
      verify({ world, machine }, "starvation", problem);
    }
  }
}
