/** The CRC with which a snapshot sends a table as it is. */
import * as assert from "uvu/assert";
import { Key } from "../../../../engine/base/bytes.ts";
import { crc32 } from "../../../../engine/base/checksum.ts";
import { withChecksum } from "../../../../engine/storage/lsm/jobs/checksum.ts";
import { ReadAhead } from "../../../../engine/storage/table/stream.ts";
import { suite } from "../../../harness.ts";
import { build, MemoryDisk } from "../../../rig/storage/table/tables.ts";

const test = suite("checksum of a table");

test("the CRC covers no bad read, whichever read it is", () => {
  const disk = new MemoryDisk();
  const entries = ["a", "b", "c"].map((key) => [Key(key), new Uint8Array(200)] as const);
  const table = build(disk, 1, { cf: "default", entries, rangeTombstones: [] });
  const [file] = disk.files.values();
  const read = disk.read.bind(disk);
  let reads = 0;
  const crcWithBadRead = (bad: number, at: number): number | undefined => {
    reads = 0;
    disk.read = (name, offset, length) => {
      const result = read(name, offset, length);
      if (++reads !== bad || !result.ok) return result;
      return { ok: true, bytes: result.bytes.map((byte, i) => (i === at ? byte ^ 1 : byte)) };
    };
    const job = withChecksum({ ...table, crc32: 0 }, disk, new ReadAhead());
    for (;;) {
      const step = job.next();
      if (step.done === true) return "crc32" in step.value ? step.value.crc32 : undefined;
    }
  };
  const right = crc32(file!, 0, file!.length);
  assert.is(crcWithBadRead(0, 0), right);
  for (let bad = reads; bad > 0; bad--) {
    for (let at = 0; at < table.size; at++) assert.is(crcWithBadRead(bad, at) ?? right, right);
  }
});

test.run();
