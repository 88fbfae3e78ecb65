/** The files of one range of a backup: TiKV's records of its pairs, and the checksums for BR. */
import { hex, type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { crc64 } from "../../../engine/base/checksum.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import { SHORT_VALUE_BYTES } from "../../../engine/mvcc/record/fields.ts";
import { UNKNOWN_CHANGE } from "../../../engine/mvcc/record/last-change.ts";
import { encodeWrite } from "../../../engine/mvcc/record/write.ts";
import { type BackupRequest, File } from "../../../engine/protocol/gen/brpb.ts";
import type { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { INVALID_ARGUMENT } from "../../../engine/protocol/status.ts";
import { encodeValue } from "../../../engine/raw/value.ts";
import { cipherOf, IV_BYTES } from "./cipher.ts";
import { fileKey, shown } from "./keys.ts";
import { BrError, type BrPorts, type ExternalStorage } from "./ports.ts";
import { Extremes, type Properties, versionCounts } from "./sst/properties.ts";
import { SstWriter } from "./sst/writer.ts";

class FamilyFile {
  readonly writer = new SstWriter();
  readonly totals = { crc64xor: 0n, totalKvs: 0, totalBytes: 0 };

  /** As in the coprocessor's checksum, which BR compares with these totals. */
  count(key: Key, value: Uint8Array): void {
    const { totals } = this;
    totals.crc64xor ^= crc64(value, 0, value.length, crc64(keyToBytes(key)));
    totals.totalKvs += 1;
    totals.totalBytes += key.length + value.length;
  }
}

export class FileSet {
  readonly #files = { default: new FamilyFile(), write: new FamilyFile() };
  readonly #commits = new Extremes();
  readonly #expiries = new Extremes();
  #deletes = 0;

  get bytes(): number {
    return this.#files.default.totals.totalBytes + this.#files.write.totals.totalBytes;
  }

  /** Fences, rollback flags and pointers describe other records, which a backup does not hold. */
  addVersion({ key, value, startTs, commitTs, isDeleted, expiresAtMs }: KvPair): void {
    if (expiresAtMs !== 0) {
      const problem = `key ${shown(key)} has an expiry (expireInMs), which BR's files cannot hold`;
      throw new BrError(INVALID_ARGUMENT, `${problem}: use \`rutile backup\``);
    }
    const encoded = encodeKey(key);
    const isLong = value.length > SHORT_VALUE_BYTES;
    const { default: values, write: writes } = this.#files;
    if (isLong) values.writer.add(fileKey(versionKey(encoded, startTs as Timestamp)), value);
    const record = encodeWrite({
      type: isDeleted ? "delete" : "put",
      startTs: startTs as Timestamp,
      shortValue: isLong || isDeleted ? undefined : value,
      overlappedRollback: false,
      gcFence: undefined,
      lastChange: UNKNOWN_CHANGE,
      txnSource: 0n,
      expiresAtMs: 0,
    });
    writes.writer.add(fileKey(versionKey(encoded, commitTs as Timestamp)), record);
    (isLong ? values : writes).count(key, value);
    this.#commits.add(commitTs);
    if (isDeleted) this.#deletes += 1;
  }

  addRaw({ key, value, expiresAt }: KvPair, hasTtl: boolean): void {
    this.#files.default.writer.add(fileKey(key), encodeValue(value, expiresAt, hasTtl));
    this.#files.default.count(key, value);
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
    for (const [cf, { writer, totals }] of Object.entries(this.#files)) {
      if (writer.count === 0) continue;
      const cipherIv = crypto.randomBytes(cipher === undefined ? 0 : IV_BYTES);
      const plain = writer.finish(this.#propertiesOf(cf));
      const bytes = cipher === undefined ? plain : await crypto.aesCtr(cipher, cipherIv, plain);
      const name = `${stem}_${cf}.sst`;
      await storage.write(name, bytes);
      const stored = { name, cf, size: bytes.length, sha256: await crypto.sha256(bytes), cipherIv };
      saved.push(File.make({ ...stored, ...totals, startKey, endKey, startVersion, endVersion }));
    }
    return saved;
  }

  #propertiesOf(cf: string): Properties {
    if (cf === "default") return this.#expiries.properties("expire_ts");
    const counts = versionCounts(this.#files.write.writer.count, this.#deletes);
    return { ...counts, ...this.#commits.properties("ts") };
  }
}
