/** The files of a backup: the properties that TiKV reads, and a restore's reads of their chunks. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { type Download, Downloads } from "../../../backup/core/br/downloads.ts";
import { FileSet } from "../../../backup/core/br/file-set.ts";
import type { BrPorts, ExternalStorage } from "../../../backup/core/br/ports.ts";
import { RangeIndex } from "../../../backup/core/br/sst/properties.ts";
import {
  BackupRequest,
  type CipherInfo,
  EncryptionMethod,
  type File,
} from "../../../engine/protocol/gen/brpb.ts";
import { DownloadRequest, SSTMeta } from "../../../engine/protocol/gen/import_sstpb.ts";
import { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { EntryBytes } from "../../../engine/storage/table/entry-bytes.ts";
import { CODECS, CRYPTO } from "../../../server/br/algorithms.ts";
import { suite } from "../../harness.ts";
import { entriesIn, rocksdb, temporaryDirectory } from "../../rig/br/rocksdb.ts";

const test = suite("br/files");

const CHUNK_BYTES = 100_000;
const { signal } = new AbortController();
const stored = new Map<string, Uint8Array>();
let reads: number[] = [];

const storage: ExternalStorage = {
  read(name, maxBytes, offset = 0) {
    const bytes = stored.get(name)?.subarray(offset, offset + maxBytes);
    reads.push(bytes?.length ?? 0);
    return Promise.resolve(bytes);
  },
  size: (name) => Promise.resolve(stored.get(name)?.length),
  write: (name, bytes) => Promise.resolve(void stored.set(name, bytes)),
};
const ports = {
  storage: () => storage,
  clock: { nowMs: () => 0, wallMs: () => 0, sleep: () => Promise.resolve() },
  // The counter overflows within the file.
  crypto: { ...CRYPTO, randomBytes: (length: number) => new Uint8Array(length).fill(255) },
  codecs: CODECS,
} as unknown as BrPorts;

const save = (set: FileSet, cipherInfo?: CipherInfo): Promise<readonly File[]> =>
  set.save(ports, storage, BackupRequest.make({ cipherInfo }), "1", EVERYWHERE);

const u64 = (value: number): string => value.toString(16).toUpperCase().padStart(16, "0");

/** As `sst_dump` shows them, in hexadecimal. */
function propertiesOf({ name }: File): Record<string, string> {
  const path = join(temporaryDirectory(), "a.sst");
  writeFileSync(path, stored.get(name)!);
  const text = rocksdb("sst_dump", [`--file=${path}`, "--show_properties"]);
  const lines = text.matchAll(/# tikv\.(\w+): 0x(\w+)/g);
  return Object.fromEntries(Array.from(lines, ([, key, value]) => [key!, value!]));
}

test("RocksDB finds TiKV's properties in a write file and in a raw file", async () => {
  const [versions, raw] = [new FileSet(CODECS), new FileSet(CODECS)];
  for (const [i, time] of [7, 5, 9].entries()) {
    const pair = KvPair.make({ key: Key("abc"[i]!), value: new Uint8Array(2) });
    versions.addVersion({ ...pair, startTs: 1n, commitTs: BigInt(time), isDeleted: i === 1 });
    raw.addRaw({ ...pair, expiresAt: time - 5 }, true);
  }
  const { range_index: index = "", ...counts } = propertiesOf((await save(versions))[0]!);
  assert.ok(index.startsWith(`${u64(18)}7A61`) && index.endsWith(u64(3)), index);
  assert.equal(counts, {
    min_ts: u64(5),
    max_ts: u64(9),
    num_rows: u64(3),
    num_versions: u64(3),
    num_puts: u64(2),
    num_deletes: u64(1),
    max_row_versions: u64(1),
  });
  assert.equal(propertiesOf((await save(raw))[0]!), {
    range_index: `${u64(2)}7A61${u64(12)}${u64(1)}${u64(2)}7A63${u64(36)}${u64(3)}`,
    min_expire_ts: u64(2),
    max_expire_ts: u64(4),
  });
});

test("the range index has a point after 4 MiB or 40,960 keys", () => {
  const index = new RangeIndex();
  const entry = new EntryBytes();
  for (const key of ["a", "b", "c"]) index.add(entry.set(Key(key), new Uint8Array((2 << 20) - 1)));
  for (let i = 0; i < 40_960; i++) index.add(entry.set(Key("d"), EMPTY_BYTES));
  const point = (key: string, bytes: number, keys: number): string =>
    u64(1) + key + u64(bytes) + u64(keys);
  assert.is(
    Buffer.from(index.finish(entry)["tikv.range_index"]!).toString("hex").toUpperCase(),
    point("61", 2 << 20, 1) + point("63", 6 << 20, 3) + point("64", (6 << 20) + 40_960, 40_963),
  );
});

const CIPHER = { cipherType: EncryptionMethod.AES256_CTR, cipherKey: randomBytes(32) };

for (const cipherInfo of [undefined, CIPHER]) {
  test(`a large ${cipherInfo ? "encrypted" : "plain"} file is read in chunks, each verified`, async () => {
    const values = Array.from({ length: 200 }, () => randomBytes(5001));
    const set = new FileSet(CODECS);
    values.forEach((value, i) => set.addRaw(KvPair.make({ key: Key(`${100 + i}`), value }), false));
    const { name, size, cipherIv } = (await save(set, cipherInfo))[0]!;
    const downloads = new Downloads(ports, CHUNK_BYTES);
    const download = (length: number): Download => ({
      ...DownloadRequest.make({ name, cipherInfo }),
      sst: SSTMeta.make({ length, cipherIv }),
    });
    async function valuesFrom(start: string, length: number): Promise<Buffer> {
      const found = await entriesIn(await downloads.open(download(length), signal), Key(start));
      return Buffer.concat(found.map(({ value }) => value));
    }
    reads = [];
    for (const length of [size, 0]) {
      assert.ok((await valuesFrom("", length)).equals(Buffer.concat(values)));
    }
    await downloads.verify(download(size), signal);
    assert.ok(Math.max(...reads) <= CHUNK_BYTES + 1);
    reads = [];
    assert.ok((await valuesFrom("z299", size)).equals(values[199]!));
    assert.is(reads.length, 3, "the end, the first block and the last one");

    const refusal = (work: Promise<unknown>): Promise<unknown> =>
      work.catch((error: unknown) => (error as Error).message.replace(name, "it"));
    for (const length of [7, size >> 1, size - 1, size + 1, 2 * size]) {
      const message = `it is damaged: it has ${size} bytes instead of ${length}`;
      assert.is(await refusal(valuesFrom("", length)), message);
    }
    stored.get(name)![size >> 1]! ^= 1;
    assert.match(String(await refusal(valuesFrom("", size))), "has a wrong checksum");
    assert.match(String(await refusal(downloads.verify(download(size), signal))), "wrong checksum");
  });
}

test.run();
