/** SST files against RocksDB's tools, and with damage. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { crc32c } from "../../../engine/base/checksum.ts";
import { BrError } from "../../../backup/core/br/ports.ts";
import { suite } from "../../harness.ts";
import {
  dumpOf,
  entriesIn,
  opened,
  rocksdb,
  RocksdbWriter,
  type SstEntry,
  temporaryDirectory,
  written,
} from "../../rig/br/rocksdb.ts";

const test = suite("br/SST files");

const entriesOf = (count: number): SstEntry[] =>
  Array.from({ length: count }, (_, i) => ({
    key: Key(`zkey\xff${String(i).padStart(6, "0")}${"\0".repeat(i % 90)}`),
    value: keyToBytes(Key(`value ${i * 7919}`.repeat(i % 13))),
  }));
const ENTRIES = entriesOf(600);

/** The entries, or the refusal. */
async function outcomeOf(bytes: Uint8Array, start?: Key): Promise<string> {
  try {
    return dumpOf(await entriesIn(bytes, start));
  } catch (error) {
    if (error instanceof BrError) return error.message;
    throw error;
  }
}

test("CRC-32C has its check value", () => {
  assert.is(crc32c(keyToBytes(Key("123456789")), 0, 9), 0xe306_9283);
});

test("a file reads back from any key on", async () => {
  const bytes = written(ENTRIES, 500);
  assert.ok((await opened(bytes)).blocks.length > 100);
  for (const from of [0, 1, 17, 300, 599]) {
    const { key } = ENTRIES[from]!;
    assert.is(await outcomeOf(bytes, key), dumpOf(ENTRIES.slice(from)));
    assert.is(await outcomeOf(bytes, Key(`${key}\0`)), dumpOf(ENTRIES.slice(from + 1)));
  }
});

test("sst_dump verifies a file, and RocksDB ingests it with the same entries", () => {
  const directory = temporaryDirectory();
  const [path, database] = [join(directory, "a.sst"), `--db=${join(directory, "db")}`];
  writeFileSync(path, written(ENTRIES));
  assert.match(rocksdb("sst_dump", [`--file=${path}`, "--command=verify"]), "The file is ok");
  const properties = rocksdb("sst_dump", [`--file=${path}`, "--show_properties"]);
  assert.match(properties, "# entries: 600\n");
  rocksdb("ldb", [database, "--create_if_missing", "ingest_extern_sst", path]);
  const dump = rocksdb("ldb", [database, "--hex", "dump"]);
  assert.is(dump, `${dumpOf(ENTRIES)}Keys in range: 600\n`);
});

test("RocksDB's files are read with each codec and format version, or refused by name", async () => {
  const writer = new RocksdbWriter();
  const codecs = {
    kNoCompression: 0,
    kSnappyCompression: 1,
    kLZ4Compression: 4,
    kLZ4HCCompression: 5,
    kZSTD: 7,
  };
  for (const [compression, code] of Object.entries(codecs)) {
    const bytes = writer.write(ENTRIES, { compression });
    assert.is(bytes[(await opened(bytes)).blocks[0]!.size], code, compression);
    assert.is(await outcomeOf(bytes), dumpOf(ENTRIES), compression);
  }
  for (const version of [3, 4, 5]) {
    const options = { format_version: String(version), index_block_restart_interval: "16" };
    const bytes = writer.write(ENTRIES, options);
    assert.is(bytes.at(-12), version);
    assert.is(await outcomeOf(bytes), dumpOf(ENTRIES));
    assert.is(await outcomeOf(bytes, ENTRIES[333]!.key), dumpOf(ENTRIES.slice(333)));
  }
  for (const [options, feature] of [
    [{ compression: "kZlibCompression" }, "compression zlib"],
    [{ checksum: "kXXH3" }, "checksum type XXH3, not CRC-32C"],
    [{ format_version: "1" }, "format version 1, not 2 to 5"],
    [{ index_type: "kTwoLevelIndexSearch" }, "index type 2"],
    [{ data_block_index_type: "kDataBlockBinaryAndHash" }, "a hash index in its data blocks"],
  ] as const) {
    assert.is(
      await outcomeOf(writer.write(ENTRIES, options)),
      `a.sst is not supported: it has ${feature}`,
    );
  }
});

test("a flipped bit or a missing end is refused by name, unless it changes nothing", async () => {
  const entries = entriesOf(12);
  const [bytes, intact] = [written(entries, 200), dumpOf(entries)];
  let harmless = 0;
  for (let at = 0; at < bytes.length; at++) {
    const outcome = await outcomeOf(
      bytes.map((byte, i) => (i === at ? byte ^ (1 << (at % 8)) : byte)),
    );
    if (outcome === intact) harmless += 1;
    else assert.match(outcome, /^a\.sst is (damaged|not supported): /, `byte ${at}`);
    assert.match(await outcomeOf(bytes.subarray(0, at)), "a.sst is damaged: ");
  }
  // The padding of the footer.
  assert.ok(harmless <= 40, `${harmless} bytes are not checked`);
});

test.run();
