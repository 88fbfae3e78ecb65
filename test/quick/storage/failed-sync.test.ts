/** After a failed sync the page cache holds bytes that no later sync writes. */
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { awaitsRetry } from "../../../engine/storage/lsm/pressure.ts";
import { withLevel } from "../../../engine/storage/state.ts";
import { observeWrites } from "../../../sim/checkers/encryption.ts";
import { SimulatedDisk } from "../../../sim/disk/disk.ts";
import { EncryptedDisk } from "../../../sim/disk/encrypted-disk.ts";
import { HEALTHY_DISK } from "../../../sim/disk/model.ts";
import { generator } from "../../rig/disk/random.ts";
import { suite } from "../../harness.ts";
import { append, applyStates, entry } from "../../rig/storage/records.ts";
import { CONFIG, Rig } from "../../rig/storage/rig.ts";

const test = suite("storage after a failed sync");

const LONG = "several sectors ".repeat(100);

/** Odd seeds are encrypted, and every second pair preallocates. */
function started(seed: number, segmentBytes: number = CONFIG.segmentBytes): Rig {
  const random = generator(seed);
  const observer = observeWrites(assert.unreachable, () => undefined);
  const disk = seed % 2 === 1 ? new EncryptedDisk(random, observer) : new SimulatedDisk();
  disk.staleCaching = 1;
  if (disk instanceof EncryptedDisk) assert.is(disk.unlock(), "ok");
  const preallocateBytes = seed % 4 < 2 ? 0 : 16_384;
  const rig = new Rig({ ...CONFIG, segmentBytes, preallocateBytes }, random, disk).start();
  rig.state = withLevel(rig.state, LATEST_LEVEL);
  rig.log(append(2, [entry(1, 1)]));
  return rig.turn();
}

/** Returns the last index. An encrypted disk may also lose power while it is unlocked. */
function restart(rig: Rig, kind: "process" | "power"): number {
  rig.disk.crash(kind, rig.random);
  if (rig.disk instanceof EncryptedDisk) assert.is(rig.disk.unlock(), "ok");
  const last = rig.open().groups[0]?.entries.at(-1)?.index ?? 0;
  rig.settle();
  return last;
}

test("the simulated disk keeps such bytes readable, and loses them unless they are written again", () => {
  const bytes = new Uint8Array(1024).fill(7);
  const random = (): number => 0;
  const disk = new SimulatedDisk({ ...HEALTHY_DISK, tearing: 0 });
  disk.staleCaching = 1;
  disk.perform({ type: "create", file: "a" }, random);
  disk.perform({ type: "sync_directory" }, random);
  disk.perform({ type: "append", file: "a", bytes }, random);
  disk.failSyncs(1);
  assert.not(disk.perform({ type: "sync", file: "a" }, random).ok);
  disk.crash("process", random);
  disk.perform({ type: "append", file: "a", bytes: bytes.slice(512), at: 512 }, random);
  assert.ok(disk.perform({ type: "sync", file: "a" }, random).ok);
  assert.equal([disk.read("a", 0, 1024), disk.synced("a")], [{ ok: true, bytes }, false]);
  disk.crash("power", random);
  assert.equal(disk.read("a", 0, 1024), { ok: true, bytes: bytes.slice().fill(0, 0, 512) });
});

test("a batch or a segment header that a restart finds in the cache survives a loss of power", () => {
  let found = 0;
  for (let seed = 0; seed < 24; seed++) {
    const rig = started(seed, seed % 3 === 0 ? 100 : CONFIG.segmentBytes);
    rig.disk.failSyncs(1);
    rig.log(append(2, [entry(2, 1, LONG)]));
    assert.ok(rig.turn().state.closed);
    const last = restart(rig, "process");
    if (last === 2) found += 1;
    assert.ok(
      rig.disk.list().every((file) => rig.disk.synced(file)),
      `seed ${seed}`,
    );
    rig.log(append(2, [entry(last + 1, 1)]));
    rig.turn();
    assert.is(restart(rig, "power"), last + 1, `seed ${seed}`);
  }
  assert.ok(found >= 12, `${found} batches were found in the cache`);
});

test("a version edit that a restart finds in the cache survives a loss of power", () => {
  let found = 0;
  for (let seed = 0; seed < 12; seed++) {
    const rig = started(seed);
    const [state] = applyStates({ 2: 1 });
    rig.freeze([state!]);
    rig.settle();
    rig.disk.failSyncs(1);
    const meta = new Uint8Array(2000).fill(9);
    rig.freeze([{ ...state!, meta }]);
    assert.ok(rig.settle().state.closed);
    restart(rig, "process");
    const recovered = rig.recovered.applyStates;
    if (recovered[0]?.meta.length === meta.length) found += 1;
    restart(rig, "power");
    assert.equal(rig.recovered.applyStates, recovered, `seed ${seed}`);
  }
  assert.ok(found >= 8, `${found} edits were found in the cache`);
});

test("a rewrite that fails on a full disk is retried when there is space", () => {
  const rig = started(0);
  rig.disk.become({ ...HEALTHY_DISK, spaceFailure: 1 });
  restart(rig, "process");
  assert.equal([rig.state.opened, awaitsRetry(rig.state)], [false, true]);
  rig.disk.become(HEALTHY_DISK);
  rig.input({ type: "retry" });
  assert.ok(rig.settle().state.opened);
});

test("plain or encrypted, a log that restarts on a full disk takes a vote each time", () => {
  for (const seed of [2, 3, 7, 11, 15]) {
    const rig = started(seed);
    if (rig.disk instanceof EncryptedDisk) rig.disk.changesMasterKey = false;
    for (let index = 2; index <= 4; index++) {
      rig.disk.become({ ...HEALTHY_DISK, capacityBytes: rig.disk.usedBytes });
      restart(rig, index % 2 === 0 ? "process" : "power");
      // Another program takes whatever is free.
      rig.disk.become({ ...HEALTHY_DISK, capacityBytes: rig.disk.usedBytes });
      const ticket = rig.log(append(2, [entry(index, 1)]));
      assert.is(rig.turn().durable, ticket, `seed ${seed}, entry ${index}`);
    }
  }
});

test.run();
