/**
 * The jobs of a store in virtual time. A job computes its next slice when the disk has written the
 * last one, so it reads its tables while the store changes, and a crash, damage or another write
 * can fall between any two slices. A slice takes the time of its reads and writes, or longer if
 * the job is rate-limited.
 */
import { assert } from "../../../engine/base/assert.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import type { DiskOperation } from "../../../engine/storage/disk.ts";
import { CountingReader, countWrites } from "../../../engine/storage/io-counts.ts";
import { causeOfJob } from "../../../engine/store/io-meter.ts";
import { runStoreJob } from "../../../engine/store/disk/jobs.ts";
import type { Job, JobFailure, JobOutcome } from "../../../engine/storage/lsm/types.ts";
import { appendedBytes } from "../../disk/model.ts";
import { onBeginning, onEnding } from "../../disk/randomness.ts";
import { readerOf } from "../../disk/reader.ts";
import type { StoreMachine, World, Slices } from "../world.ts";
import { schedule } from "../event-queue.ts";
import { giveStore } from "../inbox.ts";
import { isTimed } from "../timing.ts";

/** Merging counts only on a slow processor; otherwise it overlaps with the writes. */
const MERGED_BYTES_PER_US = 10;

export function beginJob(world: World, machine: StoreMachine, ticket: Ticket, job: Job): void {
  const reads = { count: 0 };
  const io = machine.tables.reads.io[causeOfJob(job)];
  const disk = new CountingReader(machine.disk.untimed(), io);
  const reader = readerOf(disk, (file, offset, length) => {
    reads.count += 1;
    const read = disk.read(file, offset, length);
    // The slice queues behind its reads.
    if (read.ok) machine.disk.transferUs(world.timeUs, read.bytes.length);
    return read;
  });
  const code = runStoreJob(job, reader);
  const slices = isTimed(world) ? code : computedAtOnce(code);
  machine.jobs.set(ticket, { bytesPerSecond: job.bytesPerSecond, slices, reads, io });
  nextSlice(world, machine, ticket);
}

/** For schedules in which work takes no time: the job reads everything when it starts. */
function computedAtOnce(code: Slices): Slices {
  const results: ReturnType<Slices["next"]>[] = [];
  const copied = (one: DiskOperation): DiskOperation =>
    one.type === "append" ? { ...one, bytes: one.bytes.slice() } : one;
  while (results.at(-1)?.done !== true) {
    const next = code.next();
    results.push(next.done === true ? next : { value: next.value.map(copied) });
  }
  return { next: () => results.shift()! };
}

/** Hands the next slice to the disk; after the last one the job is done. */
function nextSlice(world: World, machine: StoreMachine, ticket: Ticket): void {
  const job = machine.jobs.get(ticket);
  assert(job !== undefined, "a slice is of a job that runs");
  const next = job.slices.next();
  if (next.done === true) return end(world, machine, ticket, next.value);
  if (job.reads.count > 0 && machine.disk.readFault?.kind === "no_descriptors")
    return fail(world, machine, ticket, { reason: "io_error", file: "." });
  const slice = next.value;
  countWrites(job.io, slice);
  machine.disk.submitSlice(ticket, slice);
  const durationUs = machine.disk.start(
    onBeginning(machine.diskRandomness, ticket),
    ticket,
    world.timeUs,
  );
  assert(durationUs !== undefined, "the slices of a job are written one at a time");
  const readingUs = job.reads.count * world.timing.readUs;
  job.reads.count = 0;
  const { incarnation, cpuSlowdown } = machine;
  const computingUs = Math.floor((appendedBytes(slice) / MERGED_BYTES_PER_US) * (cpuSlowdown - 1));
  const paceUs = job.bytesPerSecond === 0 ? 0 : (appendedBytes(slice) * 1e6) / job.bytesPerSecond;
  const time = world.timeUs + Math.max(readingUs + computingUs + durationUs, Math.floor(paceUs));
  schedule(world.queue, time, { type: "disk", machine, incarnation, track: ticket });
}

/** The disk has performed a slice, or refused it, which ends the job. */
export function finishSlice(world: World, machine: StoreMachine, ticket: Ticket): void {
  const answer = machine.disk.finish(onEnding(machine.diskRandomness, ticket), ticket);
  if (answer.type === "written") {
    nextSlice(world, machine, ticket);
    return;
  }
  fail(world, machine, ticket, answer);
}

function fail(
  world: World,
  machine: StoreMachine,
  ticket: Ticket,
  { reason, file }: Pick<JobFailure, "reason" | "file">,
): void {
  const detail = `the disk answers ${reason}`;
  const failure = { reason, file, offset: 0, detail, damage: undefined };
  end(world, machine, ticket, { ok: false, failure });
}

function end(world: World, machine: StoreMachine, ticket: Ticket, outcome: JobOutcome): void {
  machine.jobs.delete(ticket);
  giveStore(
    world,
    machine,
    outcome.ok
      ? { type: "job_done", ticket, result: outcome.result }
      : { type: "job_failed", ticket, failure: outcome.failure },
  );
}
