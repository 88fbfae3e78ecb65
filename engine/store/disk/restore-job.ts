/**
 * The `build` job for an upload of a backup's data files (docs/design/regions.md#ingestion). Their
 * entries become committed versions or raw pairs in one pass, without a string for each.
 */
import { hasPrefix, type Key, keyToBytes } from "../../base/bytes.ts";
import { PHYSICAL_COUNT, physicalOf, type Timestamp } from "../../base/timestamp.ts";
import { SHORT_VALUE_BYTES } from "../../mvcc/record/fields.ts";
import { VersionEntry } from "../../mvcc/record/version-entry.ts";
import { encodeValue } from "../../raw/value.ts";
import { DataFileCursor } from "../../storage/backup-file/reader.ts";
import type { DiskOperation, DiskReader } from "../../storage/disk.ts";
import type { JobHost } from "../../storage/lsm/jobs/host.ts";
import { JobOutput } from "../../storage/lsm/jobs/output.ts";
import { failedBuild, readDataFile } from "../../storage/lsm/jobs/staging-file.ts";
import type { RestoreRules } from "../../storage/lsm/restore-rules.ts";
import type { BuildJob, JobOutcome } from "../../storage/lsm/types.ts";
import { KeyBytes, orderAt, sharedBytes } from "../../storage/table/entry-bytes.ts";
import { ReadAhead } from "../../storage/table/stream.ts";
import { isRecordKey } from "../../mvcc/keys.ts";
import { MAY_BE_TRANSACTIONAL } from "../../raw/keys.ts";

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
  readonly #entry = new VersionEntry();
  readonly #previous = new KeyBytes();
  #work = 0;

  constructor(rules: RestoreRules, values: JobOutput, writes: JobOutput) {
    const { prefix, start, end } = rules;
    this.#rules = rules;
    this.#values = values;
    this.#writes = writes;
    this.#lower = keyToBytes(start.slice(prefix.length) as Key);
    const isBounded = end !== "" && hasPrefix(end, prefix);
    this.#upper = isBounded ? keyToBytes(end.slice(prefix.length) as Key) : undefined;
    this.#nowMs = physicalOf(rules.commitTs as Timestamp);
    this.#entry.user.text(prefix);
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
    const { prefix, raw } = this.#rules;
    const entry = this.#entry;
    if (raw?.encodesKeys === false) entry.setKey((prefix + cursor.key) as Key);
    else {
      entry.user.length = prefix.length;
      entry.user.copy(bytes, keyStart, keyEnd);
      entry.encodeUserKey();
    }
    const keyBytes = entry.keyEnd;
    const shared = sharedBytes(this.#previous, entry);
    if (!cursor.isPut) return "it has a delete";
    if (restored.puts > 0 && orderAt(this.#previous, entry, shared) >= 0)
      return "keys do not ascend";
    this.#previous.copyKey(entry, shared);
    if (keyBytes > this.#rules.maxKeyBytes || length + 2 * keyBytes > this.#rules.maxPairBytes)
      return "a key or a value is too large";
    restored.puts += 1;
    restored.dataBytes += keyEnd - keyStart + length;
    return raw === undefined ? this.#addVersion(cursor) : this.#addRaw(cursor, raw.ttlEnabled);
  }

  /** Raw values do not count as `expiring`, which tells the store that versions expire. */
  #addRaw(cursor: DataFileCursor, ttlEnabled: boolean): string | undefined {
    const { bytes, valueStart, valueEnd, expiresAt } = cursor;
    if (expiresAt !== 0 && !ttlEnabled) return "a value with an expiry needs storage.enable-ttl";
    if (!ttlEnabled && isRecordKey("default", this.#entry.key)) return MAY_BE_TRANSACTIONAL;
    const value = encodeValue(bytes.subarray(valueStart, valueEnd), expiresAt, ttlEnabled);
    this.#values.add(this.#entry.setValue(value));
    if (expiresAt !== 0 && expiresAt * 1000 <= this.#nowMs) this.restored.expired += 1;
    return undefined;
  }

  #addVersion({ bytes, valueStart, valueEnd, expiresAt }: DataFileCursor): string | undefined {
    const { restored } = this;
    const entry = this.#entry;
    const { commitTs } = this.#rules;
    if (expiresAt >= PHYSICAL_COUNT) return "an expiry is too large";
    if (valueEnd - valueStart > SHORT_VALUE_BYTES)
      this.#values.add(entry.asLongValue(commitTs, bytes.subarray(valueStart, valueEnd)));
    this.#writes.add(entry.asRecord(commitTs, commitTs, bytes, valueStart, valueEnd, expiresAt));
    if (expiresAt !== 0) restored.expiring += 1;
    if (expiresAt !== 0 && expiresAt <= this.#nowMs) restored.expired += 1;
    return undefined;
  }
}
