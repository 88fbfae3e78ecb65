/**
 * A store's reads in virtual time. Both kinds take the same time: a blocking read keeps the store
 * busy, and a `read` effect completes later, in any order. The bytes are taken at the completion,
 * so a compaction, a removal or damage can fall between the order and the read.
 */
import type { DiskRead, ReadEffect } from "../../../engine/storage/disk.ts";
import { CountingReader, noIo } from "../../../engine/storage/io-counts.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { seededLater } from "../../base/decisions/decisions.ts";
import { readingUs } from "../../disk/model.ts";
import { readerOf } from "../../disk/reader.ts";
import { schedule } from "../event-queue.ts";
import type { StoreMachine, World, TimedReads } from "../world.ts";
import { below } from "../../base/random.ts";
import { giveStore } from "../inbox.ts";
import { departureUs } from "../timing.ts";
import { faultyReader } from "../../disk/read-fault.ts";

/** How long a disk retries under the fault `slow_error`. */
const SLOW_ERROR_US = 2_000_000;
const DESCRIPTOR_RETRY_US = 50_000;

const failsSlowly = ({ disk }: StoreMachine, read: DiskRead): boolean =>
  !read.ok && read.reason === "io_error" && disk.readFault?.kind === "slow_error";

const lacksDescriptor = ({ disk: { readFault } }: StoreMachine, file: string): boolean =>
  readFault?.kind === "no_descriptors" && readFault.affects(file);

/** Gives a starting store its block cache. */
export function openTables(world: World, machine: StoreMachine): void {
  const { disk, config, name, starts } = machine;
  disk.served = noIo();
  if (world.timing.pageCachePercent < 0) {
    machine.tables = new TableCache(
      new CountingReader(faultyReader(disk, disk), disk.served),
      config.cacheBytes,
    );
    return;
  }
  const random = seededLater(world.decisions, `reads/${name}/${starts}`);
  const reads: TimedReads = { random, blockedUs: 0, needless: [] };
  const files = disk.untimed();
  let lastUs = 0;
  const failedSlowly = new Set<string>();
  const reader = readerOf(files, (file, offset, length) => {
    const read = files.read(file, offset, length);
    const nowUs = world.timeUs + reads.blockedUs;
    const [meanUs, queuedUs] = latencyUs(world, machine, read.ok ? read.bytes.length : 0, nowUs);
    const isSlowError = failsSlowly(machine, read);
    lastUs = meanUs + queuedUs + (isSlowError ? SLOW_ERROR_US : 0);
    reads.blockedUs += lastUs;
    const isForeseeable = (isSlowError && failedSlowly.has(file)) || lacksDescriptor(machine, file);
    if (machine.tables.reads.latency.isSlow || isForeseeable) reads.needless.push(file);
    if (isSlowError) failedSlowly.add(file);
    return read;
  });
  reader.lacksDescriptor = (file) => lacksDescriptor(machine, file);
  machine.timedReads = reads;
  machine.tables = new TableCache(reader, config.cacheBytes, () => lastUs);
}

export function takeBlockedUs({ timedReads }: StoreMachine): number {
  if (timedReads === undefined) return 0;
  const { blockedUs } = timedReads;
  timedReads.blockedUs = 0;
  return Math.ceil(blockedUs);
}

export function beginRead(world: World, machine: StoreMachine, effect: ReadEffect): void {
  const { ticket, file, offset, length } = effect;
  const { incarnation, disk } = machine;
  const { random } = machine.timedReads!;
  const { sticking, stuckUs } = disk.model;
  const bytes = Math.min(length, disk.size(file) ?? 0);
  const [meanUs, queuedUs] = latencyUs(world, machine, bytes, world.timeUs);
  // One read in fifty is slow enough for a flush or a compaction to pass it.
  const factor = below(random, 50) === 0 ? 100 * random() : 0.5 + random();
  const waitedUs = Math.ceil(meanUs * factor + queuedUs + (random() < sticking ? stuckUs : 0));
  const at = (timeUs: number, action: () => void): void => {
    const run = (): void => {
      if (machine.incarnation === incarnation) action();
    };
    schedule(world.queue, timeUs, { type: "action", name: "disk read", run });
  };
  const open = (): void => {
    if (lacksDescriptor(machine, file)) return at(world.timeUs + DESCRIPTOR_RETRY_US, open);
    const fault = disk.readFault;
    const retries =
      fault?.kind === "slow_error" && fault.affects(file) && (fault.reads + 1) % fault.period === 0;
    return retries ? at(world.timeUs + SLOW_ERROR_US, read) : read();
  };
  const read = (): void => {
    const result: DiskRead = disk.untimed().read(file, offset, length);
    giveStore(world, machine, { type: "read_done", ticket, result, waitedUs });
  };
  at(departureUs(world, machine.node) + waitedUs, open);
}

function latencyUs(
  { timing }: World,
  { disk, timedReads }: StoreMachine,
  bytes: number,
  nowUs: number,
): readonly [meanUs: number, queuedUs: number] {
  const { model } = disk;
  const cachedUs = readingUs(model, bytes);
  if (below(timedReads!.random, 100) < timing.pageCachePercent) return [cachedUs, 0];
  const queuedUs = Math.max(disk.transferUs(nowUs, bytes), model.readsHangUntilUs - nowUs);
  return [cachedUs + timing.readUs * model.slowdown, queuedUs];
}
