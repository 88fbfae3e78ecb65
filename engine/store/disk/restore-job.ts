/**
 * The `build` job for an upload of a backup's data files (docs/design/regions.md#ingestion). Their
 * entries become committed versions or raw pairs in one pass, without a string for each.
 */
import { writeSafeU64 } from "../../base/big-endian.ts";
import { EMPTY_BYTES, hasPrefix, type Key, keyToBytes } from "../../base/bytes.ts";
import { descendingSuffix, encodeMemcomparable } from "../../base/memcomparable.ts";
import { PHYSICAL_COUNT, physicalOf, type Timestamp } from "../../base/timestamp.ts";
import { SHORT_VALUE_BYTES } from "../../mvcc/record/fields.ts";
import { encodeWrite, rollbackWrite } from "../../mvcc/record/write.ts";
import { encodeValue } from "../../raw/value.ts";
import { copyBytes } from "../../storage/backup-file/format.ts";
import { DataFileCursor } from "../../storage/backup-file/reader.ts";
import type { DiskOperation, DiskReader } from "../../storage/disk.ts";
import type { JobHost } from "../../storage/lsm/jobs/host.ts";
import { JobOutput } from "../../storage/lsm/jobs/output.ts";
import { failedBuild, readDataFile } from "../../storage/lsm/jobs/staging-file.ts";
import type { RestoreRules } from "../../storage/lsm/restore-rules.ts";
import type { BuildJob, JobOutcome } from "../../storage/lsm/types.ts";
import { compareKeys, EntryBytes, wordsOf } from "../../storage/table/entry-bytes.ts";
import { ReadAhead } from "../../storage/table/stream.ts";
import { isRecordKey } from "../../mvcc/keys.ts";
import { MAY_BE_TRANSACTIONAL } from "../../raw/keys.ts";

const SHORT_VALUE_TAG = "v".charCodeAt(0);
const EXPIRY_TAG = "E".charCodeAt(0);
const GROUP = 8;
const FULL_GROUP = 0xff;

export function* restoreTables(
  job: BuildJob,
  rules: RestoreRules,
  disk: DiskReader,
  host: JobHost,
  buffers: ReadAhead = new ReadAhead(),
): Generator<readonly DiskOperation[], JobOutcome, void> {
  const numbers = job.numbers >> 1;
  const outputAt = (firstNumber: number): JobOutput =>
    new JobOutput({ ...job, firstNumber, numbers }, host, disk);
  const [values, writes] = [outputAt(job.firstNumber), outputAt(job.firstNumber + numbers)];
  const versions = new Versions(rules, values, writes);
  values.begin("default", [], 0);
  writes.begin("write", [], 0);
  for (let offset = 0; offset < job.bytes;) {
    const file = readDataFile(disk, job, offset, buffers);
    if (file === undefined) return failedBuild(job, offset, "the staging file is corrupt");
    const cursor = new DataFileCursor(file.bytes);
    while (versions.add(cursor, job.sliceBytes)) yield [...values.slice(), ...writes.slice()];
    const problem = cursor.malformedAt === undefined ? versions.problem : "it is malformed";
    if (problem !== undefined)
      return failedBuild(job, offset, `a data file is refused: ${problem}`);
    offset = file.end;
  }
  values.end();
  writes.end();
  yield [...values.slice(), ...writes.slice(), { type: "sync_directory" }];
  const tables = [...values.tables, ...writes.tables];
  const writtenBytes = values.writtenBytes + writes.writtenBytes;
  const { restored } = versions;
  return { ok: true, result: { tables, writtenBytes, readBytes: job.bytes, restored } };
}

/** Writes the records that `import/frames.ts` makes of mutations, or `import/raw.ts` of pairs. */
class Versions {
  readonly restored = { puts: 0, dataBytes: 0, expiring: 0, expired: 0 };
  problem: string | undefined = undefined;
  readonly #rules: RestoreRules;
  readonly #values: JobOutput;
  readonly #writes: JobOutput;
  /** The range in the backup's keys. */
  readonly #lower: Uint8Array;
  readonly #upper: Uint8Array | undefined;
  readonly #nowMs: number;
  /** Begins with the type and the start timestamp, up to `#fieldsAt`. */
  readonly #record = new Uint8Array(2 * SHORT_VALUE_BYTES);
  readonly #recordWords = wordsOf(this.#record);
  readonly #fieldsAt: number;
  #entry: Version;
  #previous: Version;
  #work = 0;

  constructor(rules: RestoreRules, values: JobOutput, writes: JobOutput) {
    const { prefix, start, end } = rules;
    const commitTs = rules.commitTs as Timestamp;
    this.#rules = rules;
    this.#values = values;
    this.#writes = writes;
    this.#lower = keyToBytes(start.slice(prefix.length) as Key);
    const isBounded = end !== "" && hasPrefix(end, prefix);
    this.#upper = isBounded ? keyToBytes(end.slice(prefix.length) as Key) : undefined;
    this.#nowMs = physicalOf(commitTs);
    const head = encodeWrite({ ...rollbackWrite(commitTs, false), type: "put" });
    this.#record.set(head);
    this.#fieldsAt = head.length;
    this.#entry = new Version(rules);
    this.#previous = new Version(rules);
  }

  /** True if a slice is complete; false at the end of the file or of the range, or at a problem. */
  add(cursor: DataFileCursor, sliceBytes: number): boolean {
    while (this.#work < sliceBytes) {
      if (!cursor.next()) return false;
      this.#work += cursor.valueEnd - cursor.keyStart;
      if (this.restored.puts === 0 && cursor.compareKey(this.#lower) < 0) continue;
      if (this.#upper !== undefined && cursor.compareKey(this.#upper) >= 0) return false;
      this.problem = this.#addPut(cursor);
      if (this.problem !== undefined) return false;
    }
    this.#work = 0;
    return true;
  }

  #addPut(cursor: DataFileCursor): string | undefined {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd } = cursor;
    const { restored } = this;
    const length = valueEnd - valueStart;
    const entry = this.#previous;
    this.#previous = this.#entry;
    this.#entry = entry;
    const keyBytes = entry.encodeKey(bytes, keyStart, keyEnd);
    if (!cursor.isPut) return "it has a delete";
    if (restored.puts > 0 && compareKeys(this.#previous, entry) >= 0) return "keys do not ascend";
    if (keyBytes > this.#rules.maxKeyBytes || length + 2 * keyBytes > this.#rules.maxPairBytes)
      return "a key or a value is too large";
    restored.puts += 1;
    restored.dataBytes += keyEnd - keyStart + length;
    const { raw } = this.#rules;
    return raw === undefined ? this.#addVersion(cursor) : this.#addRaw(cursor, raw.ttlEnabled);
  }

  /** Raw values do not count as `expiring`, which tells the store that versions expire. */
  #addRaw(cursor: DataFileCursor, ttlEnabled: boolean): string | undefined {
    const { bytes, valueStart, valueEnd, expiresAt } = cursor;
    if (expiresAt !== 0 && !ttlEnabled) return "a value with an expiry needs storage.enable-ttl";
    if (!ttlEnabled && isRecordKey("default", this.#entry.key)) return MAY_BE_TRANSACTIONAL;
    const value = encodeValue(bytes.subarray(valueStart, valueEnd), expiresAt, ttlEnabled);
    this.#values.add(this.#entry.setValue(value, undefined, value.length));
    if (expiresAt !== 0 && expiresAt * 1000 <= this.#nowMs) this.restored.expired += 1;
    return undefined;
  }

  #addVersion({ bytes, valueStart, valueEnd, expiresAt }: DataFileCursor): string | undefined {
    const { restored } = this;
    const entry = this.#entry;
    const length = valueEnd - valueStart;
    if (expiresAt >= PHYSICAL_COUNT) return "an expiry is too large";
    const record = this.#record;
    let at = this.#fieldsAt;
    if (length > SHORT_VALUE_BYTES) {
      const value = bytes.subarray(valueStart, valueEnd);
      this.#values.add(entry.setValue(value, undefined, length));
    } else {
      record[at++] = SHORT_VALUE_TAG;
      record[at++] = length;
      at = copyBytes(bytes, valueStart, valueEnd, record, at);
    }
    if (expiresAt !== 0) {
      record[at++] = EXPIRY_TAG;
      at = writeSafeU64(expiresAt, record, at);
      restored.expiring += 1;
      if (expiresAt <= this.#nowMs) restored.expired += 1;
    }
    this.#writes.add(entry.setValue(record, this.#recordWords, at));
    return undefined;
  }
}

/** An entry whose key is the stored form of a fixed prefix and a key of the backup. */
class Version extends EntryBytes {
  readonly #prefixBytes: number;
  /** The size of the encoded prefix without its padding, which stays in the buffer. */
  readonly #headBytes: number;
  readonly #suffix: Uint8Array;
  readonly #isEncoded: boolean;

  constructor({ prefix, commitTs, raw }: RestoreRules) {
    super();
    this.#prefixBytes = prefix.length;
    this.#headBytes = prefix.length + Math.floor(prefix.length / GROUP);
    this.#suffix = raw ? EMPTY_BYTES : keyToBytes(descendingSuffix(commitTs));
    this.#isEncoded = raw?.encodesKeys ?? true;
    this.setKey(this.#isEncoded ? encodeMemcomparable(prefix) : prefix);
  }

  /** Returns the size of the encoded key without its timestamp. */
  encodeKey(bytes: Uint8Array, start: number, end: number): number {
    if (!this.#isEncoded) {
      this.reserveKeys(this.#prefixBytes + end - start, this.#prefixBytes);
      return (this.keyEnd = copyBytes(bytes, start, end, this.keys, this.#prefixBytes));
    }
    const size = (GROUP + 1) * (((this.#prefixBytes + end - start) >> 3) + 1);
    this.reserveKeys(size + this.#suffix.length, this.#headBytes);
    const { keys } = this;
    let at = this.#headBytes;
    let room = GROUP - (this.#prefixBytes % GROUP);
    for (let i = start; i < end; i++) {
      keys[at++] = bytes[i]!;
      if (--room > 0) continue;
      keys[at++] = FULL_GROUP;
      room = GROUP;
    }
    while (at < size - 1) keys[at++] = 0;
    keys[at++] = FULL_GROUP - room;
    this.keyEnd = copyBytes(this.#suffix, 0, this.#suffix.length, keys, at);
    return size;
  }

  setValue(values: Uint8Array, words: DataView | undefined, length: number): this {
    this.values = values;
    this.valueWords = words;
    this.valueEnd = length;
    return this;
  }
}
