/**
 * Checks for metastable failures: a recovered cluster must be as fast as one that had no faults.
 * One client puts values in sequence, and their latency is compared with that of an idle cluster. A
 * cluster that is still busy with retries, compaction debt or self-sustaining queues is slower.
 */
import type { World } from "../kernel/world.ts";
import { takesPart, leftOutOf } from "../cluster/left-out.ts";
import { deploymentOf } from "../cluster/deployment.ts";

/** Puts of the probe. */
export const PROBE_PUTS = 20;

/**
 * The allowed mean latency, as a multiple of `calmPutUs`. In a hundred runs it was 0.2 to 0.62, so
 * a cluster must regain about a quarter of its speed without faults.
 */
const SLACK = 2;

/** The longest time of one message, and of one sync, without faults. */
const MESSAGE_US = 700;
const SYNC_US = 500;
/** The work of one of its steps (`kernel/timing.ts`). */
const STEP_WORK_US = 50;

/**
 * The longest latency of a put without faults: two messages between client and leader, two between
 * leader and follower, a sync on both, and a server's step for each of those six.
 */
export const calmPutUs = ({ knobs: { turnDelayUs, turnUs }, timing }: World): number =>
  4 * MESSAGE_US + 2 * SYNC_US + 6 * (turnDelayUs + turnUs + STEP_WORK_US * timing.cpuFactor);

/**
 * Describes the problem if the probe's puts, which took `tookUs` together, were too slow. One slow
 * probe is no violation: the caller repeats it until the deadline for recovery.
 */
export function slowness(world: World, tookUs: number): string | undefined {
  // The bound does not allow for the round trips between the zones of a deployment.
  if (deploymentOf(world).deployment !== undefined) return undefined;
  // A permanently slow disk may limit the leader's speed.
  const slowed = [...leftOutOf(world).keys()].some(
    (machine) => takesPart(world, machine) && hasSlowDisk(machine.disk.model),
  );
  const eachUs = tookUs / PROBE_PUTS;
  const calmUs = calmPutUs(world);
  if (slowed || eachUs <= SLACK * calmUs) return undefined;
  const [each, calm] = [eachUs, calmUs].map((us) => `${(us / 1000).toFixed(1)} ms`);
  return `finds that a put takes ${each} on average, against ${calm} without faults`;
}

const hasSlowDisk = (model: { readonly slowdown: number; readonly sticking: number }): boolean =>
  model.slowdown > 1 || model.sticking > 0;
