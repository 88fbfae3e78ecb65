import * as assert from "uvu/assert";
import { framesOf } from "../../../cli/ctl/frames.ts";
import { createWire } from "../../../engine/base/wire.ts";
import { open } from "../../../engine/storage/open.ts";
import type { StorageConfig } from "../../../engine/storage/types.ts";
import { generator } from "../../rig/disk/random.ts";
import { suite } from "../../harness.ts";
import { imageOf, readerOf, withFile } from "../../rig/storage/image.ts";
import { append, entry } from "../../rig/storage/records.ts";
import { CONFIG, IDENTITY, Rig } from "../../rig/storage/rig.ts";

const test = suite("storage: preallocated log segments");

const SEGMENT = "log-0000000000000001";
const STEP = 16_384;
const ZEROS: StorageConfig = { ...CONFIG, segmentBytes: 40_000, preallocateBytes: STEP };

function started(seed: number = 1): Rig {
  const rig = new Rig(ZEROS, generator(seed));
  rig.open();
  rig.input({ type: "identify", identity: IDENTITY, salt: 0, ticket: rig.ticket() });
  return rig.turn();
}

function write(rig: Rig, from: number, to: number, bytes: number = 1000): void {
  for (let index = from; index <= to; index++) {
    rig.log(append(2, [entry(index, 1, "x".repeat(bytes))]));
    rig.turn();
  }
}

test("small batches overwrite zeros, which end with the segment and outlast a restart", () => {
  const rig = started();
  const sizes = new Set<number | undefined>();
  for (let index = 1; index <= 37; index++) {
    write(rig, index, index);
    sizes.add(rig.disk.size(SEGMENT));
  }
  assert.equal([...sizes], [STEP, 2 * STEP, 40_000]);
  write(rig, 38, 45);
  assert.is(rig.crash().groups[0]?.entries.length, 45);
  rig.settle();
  assert.is(rig.disk.size("log-0000000000000002"), STEP);
  write(rig, 46, 46);
  assert.is(rig.crash().groups[0]?.entries.length, 46);
});

test("large batches get no zeros", () => {
  const rig = started();
  write(rig, 1, 6, 3000);
  assert.is(rig.disk.size(SEGMENT), rig.state.log.segments[0]?.size);
});

test("a batch torn in the preallocated zeros is truncated, and the log continues", () => {
  const outcomes = new Set<number>();
  for (let seed = 1; seed <= 200; seed++) {
    const rig = started(seed);
    // The next batch lies before the end of the zeros, or passes it.
    const count = seed % 2 === 0 ? 3 : 15;
    write(rig, 1, count);
    rig.log(append(2, [entry(count + 1, 1, "y".repeat(1500))]));
    rig.input({ type: "turn_ended" });
    const left = rig.crash().groups[0]!.entries.length;
    outcomes.add(left - count);
    rig.settle();
    write(rig, left + 1, left + 1, 10);
    const { entries } = rig.crash().groups[0]!;
    assert.is(entries.length, left + 1);
    const items = [...framesOf("log", imageOf(rig.disk).get(SEGMENT)!)];
    assert.not(items.some(({ type }) => type === "damage"));
  }
  assert.equal([outcomes.size, outcomes.has(0), outcomes.has(1)], [2, true, true]);
});

test("corruption before the last batch is refused, although zeros follow that batch", () => {
  const rig = started();
  write(rig, 1, 2, 10);
  const lastBatch = rig.state.log.segments[0]!.size;
  write(rig, 3, 3, 10);
  const image = imageOf(rig.disk);
  for (let at = 0; at < lastBatch; at++) {
    const bytes = image.get(SEGMENT)!.slice();
    bytes[at] = bytes[at]! ^ 0x40;
    assert.not(open(readerOf(withFile(image, SEGMENT, bytes)), ZEROS, createWire()).ok, `${at}`);
  }
});

test("a batch is written even if its preallocation does not fit on the disk", () => {
  const rig = started();
  write(rig, 1, 15);
  rig.disk.become({ ...rig.disk.model, capacityBytes: rig.disk.usedBytes + 2000 });
  write(rig, 16, 16);
  assert.is(rig.seen.at(-1)?.type, "stalled");
  rig.input({ type: "retry" });
  rig.settle();
  assert.is(rig.seen.at(-1)?.type, "durable");
  assert.is(rig.crash().groups[0]?.entries.length, 16);
});

test.run();
