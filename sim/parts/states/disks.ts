/** The work of a disk as pending inputs. Each lane and each job keeps its own order. */
import type { Lane } from "../../../engine/storage/disk.ts";
import { runStoreJob } from "../../../engine/store/disk/jobs.ts";
import type { StoreEffect, StoreInput } from "../../../engine/store/types.ts";
import type { Random } from "../../base/random.ts";
import type { SimulatedDisk } from "../../disk/disk.ts";

export const SLOW_READ_US = 5000;

type Work<Type> = Extract<StoreEffect, { readonly type: Type }>;
type AddPending = (kind: string, take: () => StoreInput | undefined) => void;

export function beginDiskWork(
  disk: SimulatedDisk,
  random: Random,
  effect: Work<"write" | "job" | "read">,
  add: AddPending,
): void {
  if (effect.type === "job") return beginJob(disk, random, effect, add);
  if (effect.type === "write") {
    disk.submit(effect);
    return startLane(disk, random, effect.lane, add);
  }
  const { ticket, file, offset, length } = effect;
  add("disk read", () => ({
    type: "read_done",
    ticket,
    result: disk.read(file, offset, length),
    waitedUs: SLOW_READ_US,
  }));
}

function startLane(disk: SimulatedDisk, random: Random, lane: Lane, add: AddPending): void {
  if (disk.start(random, lane) === undefined) return;
  add(`disk ${lane}`, () => {
    const input = disk.finish(random, lane);
    startLane(disk, random, lane, add);
    return input;
  });
}

/**
 * A job reads for each slice when the one before is written, so its tables may change meanwhile.
 */
function beginJob(
  disk: SimulatedDisk,
  random: Random,
  { job, ticket }: Work<"job">,
  add: AddPending,
): void {
  const [kind, slices] = [`disk job ${job.type}`, runStoreJob(job, disk)];
  const startSlice = (): StoreInput | undefined => {
    const { done, value } = slices.next();
    if (done === true) {
      return value.ok
        ? { type: "job_done", ticket, result: value.result }
        : { type: "job_failed", ticket, failure: value.failure };
    }
    disk.submitSlice(ticket, value);
    disk.start(random, ticket);
    add(kind, finishSlice);
    return undefined;
  };
  const finishSlice = (): StoreInput | undefined => {
    const answer = disk.finish(random, ticket);
    if (answer.type === "written") return startSlice();
    const { reason, file } = answer;
    const failure = {
      reason,
      file,
      offset: 0,
      detail: `the disk answers ${reason}`,
      damage: undefined,
    };
    return { type: "job_failed", ticket, failure };
  };
  add(kind, startSlice);
}
