/** The pairs that a download selects from TiKV's files, under their new keys. */
import { ByteWriter } from "../../../engine/base/byte-writer.ts";
import {
  EMPTY_BYTES,
  EMPTY_KEY,
  hasPrefixAt,
  type Key,
  keyAfter,
  keyFromRange,
  keyToBytes,
} from "../../../engine/base/bytes.ts";
import { joinWords } from "../../../engine/base/big-endian.ts";
import { SUFFIX_BYTES } from "../../../engine/base/memcomparable.ts";
import { type KeyRange, within } from "../../../engine/base/range.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { decodeKey, encodeKey, keyOfVersion } from "../../../engine/mvcc/keys.ts";
import {
  decodeWrite,
  isChange,
  LONG_VALUE,
  NOT_PLAIN,
  plainValueAt,
  writeStartSuffix,
} from "../../../engine/mvcc/record/write.ts";
import { TimestampWords } from "../../../engine/mvcc/timestamp-words.ts";
import {
  type DownloadRequest,
  DownloadRequestType,
  type Pair,
  Pair_OP,
  RewriteRule,
} from "../../../engine/protocol/gen/import_sstpb.ts";
import { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { expiryOf, userValue } from "../../../engine/raw/value.ts";
import { compareKeys, EntryBytes } from "../../../engine/storage/table/entry-bytes.ts";
import { UserKey } from "../../../engine/store/backup/user-key.ts";
import { DATA_PREFIX, fileKey, shown, userBound, userRangeOf } from "./keys.ts";
import type { SstReader } from "./sst/reader.ts";

/** BR puts it after a prefix to mean all keys with that prefix. */
const OPEN_END = "\xff".repeat(10);
const EXPIRY_BYTES = 8;
const BATCH_PAIRS = 4096;
const DATA_PREFIX_BYTES = keyToBytes(DATA_PREFIX);

/**
 * The versions of a `write` file that belong in `region`, in batches. `values` is its `default`
 * file. A version is ingested with equal start and commit timestamps, as the change feed expects.
 */
export async function* versionsOf(
  download: DownloadRequest,
  region: Region,
  writes: SstReader,
  values: SstReader | undefined,
  batchBytes: number,
): AsyncGenerator<Pair[], void, undefined> {
  const rule = download.rewriteRule ?? RewriteRule.make();
  const isEncoded = download.requestType === DownloadRequestType.Legacy;
  const given = rangeOf(download);
  const users = isEncoded ? { start: userBound(given.start), end: userBound(given.end) } : given;
  const { start, end } = within(users, userRangeOf(region, false));
  const oldStart = originalOf(rule, isEncoded ? encodeKey(start) : start);
  const from = fileKey(isEncoded ? oldStart : encodeKey(oldStart));
  const [cursor, longValues] = [writes.cursor(from), values?.cursor(from)];
  const record = new WriteRecord(writes, cursor.entry, rule, isEncoded);
  const batch = new Batch<Pair>(batchBytes);
  let previous: Key | undefined;
  while (cursor.next() || (await cursor.nextBlock())) {
    const key = record.newKey();
    if (key === undefined || (end !== EMPTY_KEY && key >= end)) break;
    if (key < start || !record.readChange()) continue;
    if (key === previous) writes.unsupported(`several versions of key ${record.shownKey}`);
    previous = key;
    let { value } = record;
    while (value === undefined) {
      const hasNext =
        longValues !== undefined && (longValues.next() || (await longValues.nextBlock()));
      const order = hasNext ? compareKeys(longValues.entry, record.valueKey) : 1;
      if (order > 0) writes.damaged(`its default file lacks the value of key ${record.shownKey}`);
      if (order === 0) value = valueOf(longValues!.entry);
    }
    const full = batch.add({
      key,
      value,
      op: record.op,
      commitTs: rule.newTimestamp || record.commitTs,
    });
    if (full !== undefined) yield full;
  }
  if (batch.pairs.length > 0) yield batch.pairs;
}

/** The pairs of a raw backup of API V1 that belong in `region`, in batches. */
export async function* rawPairsOf(
  download: DownloadRequest,
  region: Region,
  file: SstReader,
  hasTtl: boolean,
  batchBytes: number,
): AsyncGenerator<KvPair[], void, undefined> {
  const rule = download.rewriteRule ?? RewriteRule.make();
  const { start, end } = within(rangeOf(download), userRangeOf(region, true));
  const cursor = file.cursor(fileKey(originalOf(rule, start)));
  const { entry } = cursor;
  const [renamed, batch] = [new Renamed(rule), new Batch<KvPair>(batchBytes)];
  while (cursor.next() || (await cursor.nextBlock())) {
    checkDataKey(file, entry);
    if (!renamed.set(entry.keys, DATA_PREFIX.length, entry.keyEnd)) break;
    const { key } = renamed;
    if (end !== EMPTY_KEY && key >= end) break;
    if (key < start) continue;
    const value = valueOf(entry);
    if (hasTtl && value.length < EXPIRY_BYTES) file.damaged(`key ${shown(key)} has no expiry`);
    const expiresAt = Math.min(expiryOf(value, hasTtl), Number.MAX_SAFE_INTEGER);
    const full = batch.add(KvPair.make({ key, value: userValue(value, hasTtl), expiresAt }));
    if (full !== undefined) yield full;
  }
  if (batch.pairs.length > 0) yield batch.pairs;
}

export function checkDataKey(file: SstReader, { keys, keyEnd }: EntryBytes): void {
  if (!hasPrefixAt(keys, 0, keyEnd, DATA_PREFIX_BYTES))
    file.unsupported("keys that TiKV has not written");
}

/** Interprets the current entry of a `write` file. Only unusual records are decoded to objects. */
class WriteRecord {
  op: Pair_OP = Pair_OP.Put;
  commitTs = 0n;
  /** Undefined if the `default` file has it, under `valueKey`. */
  value: Uint8Array | undefined = undefined;
  readonly valueKey = new EntryBytes();
  readonly #file: SstReader;
  readonly #entry: EntryBytes;
  readonly #renamed: Renamed;
  /** Whether the rule's prefixes are those of encoded keys. */
  readonly #isEncoded: boolean;
  readonly #user = new UserKey();
  readonly #start = new TimestampWords();
  readonly #commit = new TimestampWords();

  constructor(file: SstReader, entry: EntryBytes, rule: RewriteRule, isEncoded: boolean) {
    this.#file = file;
    this.#entry = entry;
    this.#renamed = new Renamed(rule);
    this.#isEncoded = isEncoded;
  }

  /** The user key in the file, for messages. */
  get shownKey(): string {
    const stored = this.#entry.key.slice(DATA_PREFIX.length) as Key;
    return shown(decodeKey(keyOfVersion(stored)) ?? stored);
  }

  /** The user key after its rewriting; undefined if the rule does not cover it. */
  newKey(): Key | undefined {
    const { keys, keyWords, keyEnd } = this.#entry;
    const user = this.#user;
    const renamed = this.#renamed;
    const end = keyEnd - SUFFIX_BYTES;
    checkDataKey(this.#file, this.#entry);
    if (!user.decode(keys, keyWords, DATA_PREFIX.length, end))
      this.#file.damaged(`key ${this.shownKey} is not transactional`);
    if (!this.#isEncoded) return renamed.set(user.bytes, 0, user.length) ? renamed.key : undefined;
    if (!renamed.set(keys, DATA_PREFIX.length, end)) return undefined;
    const { out } = renamed;
    if (!user.decode(out.bytes, out.view, 0, out.length))
      this.#file.unsupported("keys that the rewrite rule makes invalid");
    return keyFromRange(user.bytes, 0, user.length);
  }

  /** Sets the fields. False if the record is neither a put nor a delete. */
  readChange(): boolean {
    const { values, valueStart, valueEnd } = this.#entry;
    const valueAt = plainValueAt(values, valueStart, valueEnd);
    const decoded = valueAt === NOT_PLAIN ? decodeWrite(valueOf(this.#entry)) : undefined;
    if (decoded?.ok === false || !this.#readTimestamps())
      return this.#file.damaged(`the record of key ${this.shownKey} is malformed`);
    this.op = Pair_OP.Put;
    if (decoded === undefined) {
      this.value = valueAt === LONG_VALUE ? undefined : values.subarray(valueAt, valueEnd);
      return true;
    }
    const { write } = decoded;
    if (!isChange(write)) return false;
    if (write.expiresAtMs !== 0) this.#file.unsupported(`an expiry on key ${this.shownKey}`);
    if (write.type === "delete") this.op = Pair_OP.Delete;
    this.value = write.type === "delete" ? EMPTY_BYTES : write.shortValue;
    return true;
  }

  /** For a well-formed record. False if no commit can have its timestamps. */
  #readTimestamps(): boolean {
    const { valueKey } = this;
    const { values, valueStart } = this.#entry;
    let last = valueStart + 1;
    while (values[last]! >= 0x80) last++;
    valueKey.copyKey(this.#entry, 0);
    writeStartSuffix(values, valueStart, last + 1, valueKey.keys, valueKey.keyEnd);
    const commit = this.#commit.read(this.#entry);
    this.commitTs = joinWords(commit.high, commit.low);
    return !commit.isBelow(this.#start.read(valueKey)) && this.commitTs !== MAX_TIMESTAMP;
  }
}

/** A key whose prefix a rule has replaced. */
class Renamed {
  readonly out = new ByteWriter();
  readonly #oldPrefix: Uint8Array;
  readonly #newPrefixBytes: number;

  constructor({ oldKeyPrefix, newKeyPrefix }: RewriteRule) {
    this.#oldPrefix = keyToBytes(oldKeyPrefix);
    this.#newPrefixBytes = newKeyPrefix.length;
    this.out.text(newKeyPrefix);
  }

  get key(): Key {
    return keyFromRange(this.out.bytes, 0, this.out.length);
  }

  /** False if the rule does not cover the key in `bytes[start, end)`. */
  set(bytes: Uint8Array, start: number, end: number): boolean {
    if (!hasPrefixAt(bytes, start, end, this.#oldPrefix)) return false;
    this.out.length = this.#newPrefixBytes;
    this.out.copy(bytes, start + this.#oldPrefix.length, end);
    return true;
  }
}

/** A batch has at most `maxBytes` of keys and values, or a single pair. */
class Batch<T extends Pick<KvPair, "key" | "value">> {
  pairs: T[] = [];
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** If `pair` begins a new batch, the result is the previous one. */
  add(pair: T): T[] | undefined {
    const { pairs } = this;
    const size = pair.key.length + pair.value.length;
    const isFull =
      pairs.length === BATCH_PAIRS || (pairs.length > 0 && this.#bytes + size > this.#maxBytes);
    if (isFull) [this.pairs, this.#bytes] = [[], 0];
    this.pairs.push(pair);
    this.#bytes += size;
    return isFull ? pairs : undefined;
  }
}

const valueOf = ({ values, valueStart, valueEnd }: EntryBytes): Uint8Array =>
  values.subarray(valueStart, valueEnd);

/** Returns the request's range, with an exclusive end. */
function rangeOf({ sst, rewriteRule }: DownloadRequest): KeyRange {
  const { start = EMPTY_KEY, end = EMPTY_KEY } = sst?.range ?? {};
  if (end === EMPTY_KEY || end === (rewriteRule?.newKeyPrefix ?? "") + OPEN_END) {
    return { start, end: EMPTY_KEY };
  }
  return { start, end: sst?.endKeyExclusive === true ? end : keyAfter(end) };
}

/** No key below it is rewritten to `start` or above. */
const originalOf = ({ oldKeyPrefix, newKeyPrefix }: RewriteRule, start: Key): Key =>
  (oldKeyPrefix + (start.startsWith(newKeyPrefix) ? start.slice(newKeyPrefix.length) : "")) as Key;
