import * as assert from "uvu/assert";
import type { DiskReader, ReadEffect } from "../../../../engine/storage/disk.ts";
import {
  ABANDONED_MS,
  DiskReads,
  VERIFICATION,
} from "../../../../engine/storage/table/disk-reads.ts";
import { ReadLatency } from "../../../../engine/storage/table/read-latency.ts";
import { MAX_HELD_BYTES } from "../../../../engine/storage/table/read-memory.ts";
import { SimulatedDisk } from "../../../../sim/disk/disk.ts";
import { readerOf } from "../../../../sim/disk/reader.ts";
import { suite } from "../../../harness.ts";

const test = suite("asynchronous reads");

const MIB = 1 << 20;
const ZEROS = new Uint8Array(MAX_HELD_BYTES / 2);
const DISK: DiskReader = readerOf(new SimulatedDisk(), (_file, _offset, length) => ({
  ok: true,
  bytes: ZEROS.subarray(0, length),
}));

function slowReads(): DiskReads {
  const reads = new DiskReads(DISK, () => 1000);
  while (!reads.latency.isSlow) reads.latency.observeBlocking(1000, 0);
  return reads;
}

/** False if `read` has to be repeated. */
function succeeds(reads: DiskReads, kind: string, id: number, read: () => unknown): boolean {
  reads.beginAttempt(kind, id);
  read();
  return reads.endAttempt(false);
}

const issued: ReadEffect[] = [];

const heldBytes = (reads: DiskReads): number => reads.endStep(issued).bytes;

function completeAll(reads: DiskReads): void {
  reads.beginStep(reads.endStep(issued));
  for (const { ticket, file, offset, length } of issued.splice(0)) {
    const result = DISK.read(file, offset, length);
    reads.complete({ type: "read_done", ticket, result, waitedUs: 1000 });
  }
}

test("verification reads from the disk what another waiter already holds", () => {
  const reads = slowReads();
  const read = () => reads.read("table", 0, 100);
  assert.not(succeeds(reads, "gc", 0, read));
  completeAll(reads);
  assert.ok(succeeds(reads, "read", 0, read));
  assert.not(succeeds(reads, VERIFICATION, 0, read));
  completeAll(reads);
  assert.ok(succeeds(reads, VERIFICATION, 0, read));
  assert.is(reads.asyncReads, 2);
});

test("readers beyond the memory limit wait for their turn, and all end", () => {
  const reads = slowReads();
  let ready = Array.from({ length: 80 }, (_, id) => id);
  let done = 0;
  while (ready.length > 0) {
    for (const id of ready)
      if (succeeds(reads, "read", id, () => reads.read(`${id}`, 0, MIB))) done += 1;
    assert.ok(heldBytes(reads) <= MAX_HELD_BYTES);
    completeAll(reads);
    ready = reads.takeWoken().map(({ id }) => id);
  }
  assert.equal([done, reads.blockingReads, heldBytes(reads)], [80, 0, 0]);
});

test("readers that hold all the memory between them end one by one, without blocking", () => {
  // Gets of long values, and scans: each read is known only after the one before.
  for (const [readers, sizes, isSmall] of [
    [128, [2000, MIB], false],
    [128, [2000, MIB], true],
    [400, Array<number>(8).fill(32 << 10), false],
    [400, Array<number>(8).fill(32 << 10), true],
  ] as const) {
    const reads = slowReads();
    reads.isSmall = isSmall;
    let ready = Array.from({ length: readers }, (_, id) => id);
    let done = 0;
    while (ready.length > 0) {
      for (const id of ready) {
        const read = () => [
          sizes.every((size, i) => reads.readInto(`${id}.${i}`, 0, size, ZEROS).ok),
        ];
        if (succeeds(reads, "read", id, read)) done += 1;
      }
      assert.ok(heldBytes(reads) <= 2 * MAX_HELD_BYTES);
      completeAll(reads);
      ready = reads.takeWoken().map(({ id }) => id);
    }
    assert.equal([done, reads.blockingReads, heldBytes(reads)], [readers, 0, 0]);
  }
});

test("the reserve passes to another reader if its owner makes no attempt for a tick", () => {
  const reads = slowReads();
  const attempt = (id: number, sizes: readonly number[]) =>
    succeeds(reads, "read", id, () => [
      sizes.every((size, i) => reads.readInto(`${id}.${i}`, 0, size, ZEROS).ok),
    ]);
  for (const id of [1, 2, 3, 4, 5]) attempt(id, [10]);
  completeAll(reads);
  for (const id of [1, 2, 3]) attempt(id, [10, ZEROS.length]);
  for (const id of [4, 5]) attempt(id, [10, 10]);
  completeAll(reads);
  reads.takeWoken();
  assert.ok(reads.isWaiting("read", 5));
  for (const nowMs of [0, 50]) reads.expire(nowMs);
  assert.equal(
    reads.takeWoken().map(({ id }) => id),
    [5],
  );
});

test("a reader that needs more than all the memory ends with blocking reads", () => {
  const reads = slowReads();
  const readAll = (): boolean[] => {
    const results: boolean[] = [];
    for (let i = 0; i < 6; i++) results.push(reads.readInto(`${i}`, 0, ZEROS.length, ZEROS).ok);
    return results;
  };
  while (!succeeds(reads, "write", 1, readAll)) {
    assert.ok(heldBytes(reads) <= 2 * MAX_HELD_BYTES);
    completeAll(reads);
  }
  assert.equal([reads.blockingReads, heldBytes(reads)], [2, 0]);
});

test("the bytes of a reader that does not return are released", () => {
  const reads = slowReads();
  succeeds(reads, "gc", 0, () => reads.read("a", 0, 100));
  for (const nowMs of [0, 10 * ABANDONED_MS]) reads.expire(nowMs);
  assert.ok(reads.isWaiting("gc", 0));
  completeAll(reads);
  reads.expire(10 * ABANDONED_MS);
  assert.is(heldBytes(reads), 100);
  reads.expire(11 * ABANDONED_MS);
  assert.is(heldBytes(reads), 0);
});

/** How many of `count` reads block. */
function blockingOf(latency: ReadLatency, count: number, us: number, waitedUs = us): number {
  let blocking = 0;
  for (let i = 0; i < count; i++) {
    if (latency.isSlow) latency.observeAsync(waitedUs);
    else {
      blocking += 1;
      latency.observeBlocking(us, 4096);
    }
  }
  return blocking;
}

test("reads block on a fast disk, hardly ever on a slow one, and again when it recovers", () => {
  const latency = new ReadLatency();
  assert.is(blockingOf(latency, 1000, 5) + blockingOf(latency, 1, 50_000), 1001);
  assert.is(blockingOf(latency, 1000, 5), 1000, "one preempted read changes nothing");
  assert.ok(blockingOf(latency, 100_000, 1000) < 10);
  assert.ok(blockingOf(latency, 100_000, 1000, 0) < 15, "a busy driver sees no waiting");
  blockingOf(latency, 20_000, 5);
  assert.is(blockingOf(latency, 1000, 5), 1000);
});

test("reads block again on a fast SSD, although the first one of each probe misses the page cache", () => {
  const { latency } = slowReads();
  while (latency.isSlow) latency.observeAsync(200);
  for (const us of [400, ...Array.from({ length: 1000 }, (_, i) => (i % 2 === 0 ? 120 : 5))]) {
    latency.observeBlocking(us, 4096);
    assert.not(latency.isSlow);
  }
});

test("a step does not repeat a read that has failed slowly, but the next step does", () => {
  const failure = { ok: false, reason: "io_error" } as const;
  const disk = readerOf(new SimulatedDisk(), () => failure);
  const readsInTwoSteps = (tookUs: number): number => {
    const reads = new DiskReads(disk, () => tookUs);
    for (let step = 0; step < 2; step++) {
      for (const offset of [0, 0, 8]) {
        assert.equal(reads.read("a", offset, 8), failure);
        assert.equal(reads.readInto("a", offset, 8, new Uint8Array(8)), failure);
      }
      reads.beginStep(reads.endStep([]));
    }
    return reads.blockingReads;
  };
  assert.equal([2_000_000, 100].map(readsInTwoSteps), [4, 12]);
});

test.run();
