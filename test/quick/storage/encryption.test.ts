import { createCipheriv, randomBytes } from "node:crypto";
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import type { DiskOperation } from "../../../engine/storage/disk.ts";
import { DICTIONARY } from "../../../engine/storage/encryption/dictionary.ts";
import {
  type EncryptionConfig,
  type KeyRing,
  NO_ENCRYPTION,
  openKeys,
  rotateKey,
} from "../../../engine/storage/encryption/keys.ts";
import { EncryptionLayer } from "../../../engine/storage/encryption/layer.ts";
import { encryptionSettings } from "../../../server/config/encryption.ts";
import { NODE_CIPHER } from "../../../runtime/encryption/cipher.ts";
import { observeWrites } from "../../../sim/checkers/encryption.ts";
import { pick } from "../../../sim/disk/content.ts";
import { SimulatedDisk } from "../../../sim/disk/disk.ts";
import { EncryptedDisk } from "../../../sim/disk/encrypted-disk.ts";
import { HEALTHY_DISK } from "../../../sim/disk/model.ts";
import { generator } from "../../rig/disk/random.ts";
import { suite } from "../../harness.ts";
import { diskOf, flipped, imageOf, readerOf, withFile } from "../../rig/storage/image.ts";
import { append, applyStates, bytes, entry } from "../../rig/storage/records.ts";
import { CONFIG, Rig } from "../../rig/storage/rig.ts";
import { withLevel } from "../../../engine/storage/state.ts";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ticket } from "../../../engine/base/ids.ts";
import { openDisk } from "../../../runtime/files/disk.ts";
import { BackupKey } from "../../../backup/node/encryption.ts";
import { opensAllFiles } from "../../../engine/placement/needed-keys.ts";
import { faultyReader, READ_FAULTS } from "../../../sim/disk/read-fault.ts";
import { frozen } from "../../rig/storage/tree/freezing.ts";
import { TreeRig } from "../../rig/storage/tree/rig.ts";

const test = suite("encryption at rest");

const [A, B] = [NODE_CIPHER.random(32), NODE_CIPHER.random(32)];
const ON: EncryptionConfig = {
  ...NO_ENCRYPTION,
  method: "aes256-ctr",
  rotationMs: 10,
  masterKey: A,
};
const TEXT = bytes("a value that must not be seen ".repeat(3));

function perform(disk: SimulatedDisk, operations: readonly DiskOperation[]): void {
  for (const operation of operations) assert.ok(disk.perform(operation, () => 0.5).ok);
}

function unlock(disk: SimulatedDisk, config: EncryptionConfig, nowMs = 0): KeyRing | undefined {
  const opened = openKeys(disk, config, NODE_CIPHER, nowMs);
  if (!opened.ok) throw new Error(opened.detail);
  perform(disk, opened.operations);
  return opened.ring;
}

const layerOf = (disk: SimulatedDisk, config: EncryptionConfig, nowMs = 0): EncryptionLayer =>
  new EncryptionLayer(disk, unlock(disk, config, nowMs)!, NODE_CIPHER);

const fileOf = (file: string): DiskOperation[] => [
  { type: "create", file },
  { type: "append", file, bytes: TEXT.subarray(0, 21) },
  { type: "append", file, bytes: TEXT.subarray(21) },
  { type: "sync", file },
  { type: "sync_directory" },
];

function encryptedDisk(file: string): SimulatedDisk {
  const disk = new SimulatedDisk();
  perform(disk, layerOf(disk, ON).translate(fileOf(file)));
  return disk;
}

test("any part of a key stream is that of OpenSSL's counter mode, also where the counter wraps", () => {
  const secret = randomBytes(16);
  for (const iv of [
    randomBytes(16),
    Buffer.alloc(16, 0xff),
    Buffer.alloc(16, 0xff).fill(1, 0, 8),
  ]) {
    const whole = createCipheriv("aes-128-ctr", secret, iv).update(new Uint8Array(5000));
    const key = { method: "aes128-ctr", secret } as const;
    // A call may continue where the last has ended, but not with another key.
    NODE_CIPHER.xor({ ...key, secret: randomBytes(16) }, iv, 0, new Uint8Array(3));
    for (const at of [3, 0, 1, 15, 16, 17, 57, 97, 97, 4099]) {
      const part = NODE_CIPHER.xor(key, iv, at, new Uint8Array(40));
      assert.ok(whole.subarray(at, at + 40).equals(part), `at ${at}`);
    }
  }
});

test("wrong, missing and corrupt keys give different errors", () => {
  const image = imageOf(encryptedDisk("log-0000000000000001"));
  const foreign = imageOf(encryptedDisk("table-1")).get(DICTIONARY);
  for (const [dictionary, config, expected] of [
    [image.get(DICTIONARY), { ...ON, masterKey: B }, /^wrong master key/],
    [image.get(DICTIONARY), NO_ENCRYPTION, /no master key is given/],
    [flipped(image.get(DICTIONARY)!, 40, 1), ON, /key.dict is damaged/],
    [undefined, ON, /key.dict is missing/],
    [undefined, NO_ENCRYPTION, /key.dict is missing/],
    [foreign, ON, /does not have its data key/],
  ] as const) {
    const disk = readerOf(withFile(image, DICTIONARY, dictionary));
    const opened = openKeys(disk, config, NODE_CIPHER, 0);
    assert.match(opened.ok ? "opened" : opened.detail, expected);
  }
});

test("a crash at any step of a rotation or of a master key's replacement loses no key", () => {
  const image = imageOf(encryptedDisk("table-1"));
  const replacing = { ...ON, masterKey: B, previousMasterKey: A };
  for (const config of [ON, replacing]) {
    for (let run = 0; run < 140; run++) {
      const [disk, random] = [diskOf(image), generator(run + 1)];
      disk.become({ ...HEALTHY_DISK, tearing: 0.5 });
      const change =
        config === ON
          ? rotateKey(unlock(disk, ON)!, ON, NODE_CIPHER, 10)
          : openKeys(disk, config, NODE_CIPHER, 0);
      assert.ok(change !== undefined && "operations" in change && change.operations.length <= 6);
      perform(disk, change.operations.slice(0, run % 7));
      disk.crash(run % 5 === 0 ? "process" : "power", random);
      unlock(disk, config);
      disk.crash("power", random);
      const layer = layerOf(disk, { ...config, previousMasterKey: undefined });
      assert.equal(layer.read("table-1", 5, 1000), { ok: true, bytes: TEXT.slice(5) });
      assert.is(openKeys(disk, ON, NODE_CIPHER, 0).ok, config === ON);
    }
  }
});

test("plain and encrypted files coexist, and a key is dropped once no file names it", () => {
  const disk = new SimulatedDisk();
  assert.is(unlock(disk, NO_ENCRYPTION), undefined);
  perform(disk, fileOf("table-1"));
  perform(disk, layerOf(disk, ON).translate(fileOf("table-2")));
  perform(disk, layerOf(disk, { ...ON, method: "aes128-ctr" }).translate(fileOf("table-3")));
  const off: EncryptionConfig = { ...NO_ENCRYPTION, previousMasterKey: A };
  const layer = layerOf(disk, off);
  perform(disk, layer.translate(fileOf("table-4")));
  assert.equal([...imageOf(layer).values()], [TEXT, TEXT, TEXT, TEXT]);
  const isPlain = (file: string): boolean => disk.size(file) === TEXT.length;
  assert.equal(layer.list().filter(isPlain), ["table-1", "table-4"]);
  assert.throws(() => layer.translate(fileOf("table-2").slice(1)), /created by the layer/);
  perform(disk, [{ type: "remove", file: "table-2" }]);
  assert.is(unlock(disk, { ...off, masterKey: A })?.keys.length, 1);
  perform(disk, [{ type: "remove", file: "table-3" }]);
  assert.is(unlock(disk, off), undefined);
  assert.equal(disk.list(), ["table-1", "table-4"]);
});

test("the log and the manifest survive a crash at any write, and reuse no key stream", () => {
  let markers = 0;
  for (let seed = 1; seed <= 40; seed++) {
    const random = generator(seed);
    const disk = new EncryptedDisk(
      random,
      observeWrites(assert.unreachable, () => markers++),
    );
    disk.become({ ...HEALTHY_DISK, tearing: 0.5 });
    assert.is(disk.unlock(), "ok");
    const config = { ...CONFIG, segmentBytes: 3000, preallocateBytes: seed % 2 === 0 ? 2048 : 0 };
    const rig = new Rig(config, random, disk).start();
    rig.state = withLevel(rig.state, LATEST_LEVEL);
    let last = 0;
    for (let round = 0; round < 12; round++) {
      const next = (): void => void rig.log(append(2, [entry(++last, 1, `bank/${100 + round}`)]));
      for (let i = pick(random, 8); i > 0; i--) {
        next();
        rig.turn();
      }
      const durable = last;
      if (durable > 0) rig.freeze(applyStates({ 2: durable }));
      next();
      rig.input({ type: "turn_ended" });
      for (let i = pick(random, 3); i > 0; i--) rig.write();
      for (const lane of disk.tracks.waiting) disk.start(random, lane);
      disk.crash(round % 3 === 0 ? "process" : "power", random);
      assert.is(disk.unlock(), "ok");
      last = rig.open().groups[0]?.entries.at(-1)?.index ?? 0;
      assert.ok(last >= durable, `seed ${seed}: entry ${durable} is lost`);
      rig.settle();
    }
  }
  assert.ok(markers > 1000);
});

test("appends to a file continue after a write failed to remove or rename it", () => {
  const file = "table-1";
  for (const failed of [
    { type: "remove", file },
    { type: "rename", file, to: "table-2" },
  ] as const) {
    const disk = new SimulatedDisk();
    const layer = layerOf(disk, ON);
    perform(disk, layer.translate(fileOf(file)));
    layer.translate([failed]);
    perform(disk, layer.translate([...fileOf("table-3"), { type: "remove", file: "table-3" }]));
    perform(disk, layer.translate([{ type: "append", file, bytes: TEXT }]));
    const read = layer.read(file, TEXT.length, TEXT.length);
    assert.equal(read.ok && [...read.bytes], [...TEXT]);
  }
});

test("real files are decrypted by blocking and by asynchronous reads", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-encrypted-"));
  const opened = openDisk(directory);
  assert.ok(opened.ok);
  const { disk } = opened;
  try {
    disk.encrypt(unlock(new SimulatedDisk(), ON)!);
    assert.is(await new Promise((done) => disk.performSlice(fileOf("table-1"), done)), undefined);
    const result = { ok: true, bytes: TEXT.slice(19) };
    assert.equal(disk.read("table-1", 19, 1000), result);
    assert.not.equal(disk.stored.read("table-1", 36 + 19, 1000), result);
    const effect = {
      type: "read",
      ticket: Ticket(1),
      file: "table-1",
      offset: 19,
      length: 1000,
    } as const;
    const read = await new Promise((done, failed) =>
      disk.performRead(effect, (input) => done(input.result), failed),
    );
    assert.equal(read, result);
  } finally {
    await disk.close();
    rmSync(directory, { recursive: true });
  }
});

test("a file of a backup is bound to its name and content, and encrypts to the same bytes again", () => {
  const key = new BackupKey(A);
  const stored = new Uint8Array(key.encrypt("a", TEXT));
  assert.equal(new Uint8Array(key.encrypt("a", TEXT)), stored);
  assert.equal(key.decrypt("a", stored), TEXT);
  assert.is(key.decrypt("b", stored), "damaged");
  assert.is(key.decrypt("a", flipped(stored, 50, 1)), "damaged");
  assert.is(key.decrypt("a", stored.subarray(0, -1)), "damaged");
  assert.is(new BackupKey(B).decrypt("a", stored), "wrong key");
});

test("settings that cannot work are refused with their cause", () => {
  const problem = (method: string, type?: string, path?: string): unknown =>
    encryptionSettings({
      "security.encryption.data-encryption-method": method,
      ...(type !== undefined && { "security.encryption.master-key.type": type }),
      ...(path !== undefined && { "security.encryption.master-key.path": path }),
    });
  assert.match(String(problem("rot13")), /must be one of plaintext, aes128-ctr/);
  assert.match(String(problem("aes128-ctr")), /needs security.encryption.master-key/);
  assert.match(String(problem("aes128-ctr", "kms")), /services are not supported/);
  assert.match(String(problem("aes128-ctr", "file", "absent.key")), /cannot read the key file/);
  assert.match(String(problem("aes128-ctr", "file", process.execPath)), /64 hexadecimal digits/);
  assert.equal(problem("plaintext", "kms"), NO_ENCRYPTION);
});

test("a start keeps the data key of a table that is absent or misread", () => {
  const rig = new TreeRig().start();
  frozen(rig, 1, "key");
  rig.settle();
  const disk = new SimulatedDisk();
  const [table] = rig.disk.list().filter((file) => file.startsWith("table"));
  for (const file of rig.disk
    .list()
    .filter((one) => rig.disk.size(one) !== 0)
    .toReversed()) {
    const read = rig.disk.read(file, 0, rig.disk.size(file)!);
    assert.ok(read.ok);
    const layer = layerOf(disk, ON, file === table ? 0 : 100);
    perform(
      disk,
      layer.translate([
        { type: "create", file },
        { type: "append", file, bytes: read.bytes },
      ]),
    );
  }
  assert.ok(opensAllFiles(disk, unlock(disk, ON, 100)!.keys, NODE_CIPHER));
  for (const kind of READ_FAULTS) {
    const affects = (file: string): boolean => file === table;
    const readFault = { kind, affects, period: 1, reads: 0, onHit() {} };
    const files = faultyReader(disk, { readFault, hidden: new Set() });
    const opened = openKeys(files, ON, NODE_CIPHER, 100, (keys) =>
      opensAllFiles(files, keys, NODE_CIPHER),
    );
    assert.is(opened.ok && opened.ring?.keys.length, 2, kind);
  }
});

test.run();
