/** The files of one range of a backup: TiKV's records of its pairs, and the checksums for BR. */
import { hex, keyToBytes } from "../../../engine/base/bytes.ts";
import { Crc64Sum } from "../../../engine/base/crc64-sum.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { SHORT_VALUE_BYTES } from "../../../engine/mvcc/record/fields.ts";
import { VersionEntry } from "../../../engine/mvcc/record/version-entry.ts";
import { type BackupRequest, File } from "../../../engine/protocol/gen/brpb.ts";
import type { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { INVALID_ARGUMENT } from "../../../engine/protocol/status.ts";
import { encodeValue } from "../../../engine/raw/value.ts";
import { EntryBytes } from "../../../engine/storage/table/entry-bytes.ts";
import { cipherOf, IV_BYTES } from "./cipher.ts";
import { DATA_PREFIX, fileKey, shown } from "./keys.ts";
import { BrError, type BrPorts, type Codecs, type ExternalStorage } from "./ports.ts";
import { Extremes, type Properties, versionCounts } from "./sst/properties.ts";
import { SstWriter } from "./sst/writer.ts";

class FamilyFile {
  readonly writer: SstWriter;
  readonly crcs = new Crc64Sum();
  readonly totals = { totalKvs: 0, totalBytes: 0 };

  constructor(codecs: Codecs) {
    this.writer = new SstWriter(codecs);
  }

  /** As in the coprocessor's checksum, which BR compares with these totals. */
  count(keys: Uint8Array, keyStart: number, keyEnd: number, value: Uint8Array): void {
    const { totals } = this;
    this.crcs.add(keys, keyStart, keyEnd, value, 0, value.length);
    totals.totalKvs += 1;
    totals.totalBytes += keyEnd - keyStart + value.length;
  }
}

export class FileSet {
  readonly #files: Readonly<Record<"default" | "write", FamilyFile>>;
  readonly #version = new VersionEntry(DATA_PREFIX);
  readonly #raw = new EntryBytes();
  readonly #commits = new Extremes();
  readonly #expiries = new Extremes();
  #deletes = 0;

  constructor(codecs: Codecs) {
    this.#files = { default: new FamilyFile(codecs), write: new FamilyFile(codecs) };
  }

  get bytes(): number {
    return this.#files.default.totals.totalBytes + this.#files.write.totals.totalBytes;
  }

  /** Fences, rollback flags and pointers describe other records, which a backup does not hold. */
  addVersion({ key, value, startTs, commitTs, isDeleted, expiresAtMs }: KvPair): void {
    if (expiresAtMs !== 0) {
      const problem = `key ${shown(key)} has an expiry (expireInMs), which BR's files cannot hold`;
      throw new BrError(INVALID_ARGUMENT, `${problem}: use \`rutile backup\``);
    }
    const entry = this.#version;
    const isLong = value.length > SHORT_VALUE_BYTES;
    const { default: values, write: writes } = this.#files;
    entry.setUserKey(key);
    if (isLong) values.writer.add(entry.asLongValue(startTs, value));
    const put = isDeleted ? undefined : value;
    writes.writer.add(entry.asRecord(startTs, commitTs, put, 0, value.length, 0));
    (isLong ? values : writes).count(entry.user.bytes, 0, key.length, value);
    this.#commits.add(commitTs);
    if (isDeleted) this.#deletes += 1;
  }

  addRaw({ key, value, expiresAt }: KvPair, hasTtl: boolean): void {
    const entry = this.#raw.set(fileKey(key), encodeValue(value, expiresAt, hasTtl));
    this.#files.default.writer.add(entry);
    this.#files.default.count(entry.keys, DATA_PREFIX.length, entry.keyEnd, value);
    if (hasTtl && expiresAt !== 0) this.#expiries.add(BigInt(expiresAt));
  }

  /** Writes the files that are not empty. Their names begin with `prefix`. */
  async save(
    { crypto, clock }: BrPorts,
    storage: ExternalStorage,
    { startVersion, endVersion, cipherInfo }: BackupRequest,
    prefix: string,
    { start: startKey, end: endKey }: KeyRange,
  ): Promise<readonly File[]> {
    const cipher = cipherOf(cipherInfo);
    const stem = `${prefix}_${hex(await crypto.sha256(keyToBytes(startKey)))}_${clock.wallMs()}`;
    const saved: File[] = [];
    for (const [cf, { writer, crcs, totals }] of Object.entries(this.#files)) {
      if (writer.count === 0) continue;
      const cipherIv = crypto.randomBytes(cipher === undefined ? 0 : IV_BYTES);
      const plain = writer.finish(this.#propertiesOf(cf));
      const bytes = cipher === undefined ? plain : await crypto.aesCtr(cipher, cipherIv, plain);
      const name = `${stem}_${cf}.sst`;
      await storage.write(name, bytes);
      const stored = { name, cf, size: bytes.length, sha256: await crypto.sha256(bytes), cipherIv };
      const content = {
        ...totals,
        crc64xor: crcs.value,
        startKey,
        endKey,
        startVersion,
        endVersion,
      };
      saved.push(File.make({ ...stored, ...content }));
    }
    return saved;
  }

  #propertiesOf(cf: string): Properties {
    if (cf === "default") return this.#expiries.properties("expire_ts");
    const counts = versionCounts(this.#files.write.writer.count, this.#deletes);
    return { ...counts, ...this.#commits.properties("ts") };
  }
}
