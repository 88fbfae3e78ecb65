/** The pairs that a download selects from TiKV's files, under their new keys. */
import { EMPTY_BYTES, EMPTY_KEY, type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { SUFFIX_BYTES } from "../../../engine/base/memcomparable.ts";
import { type KeyRange, within } from "../../../engine/base/range.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import {
  decodeKey,
  encodeKey,
  keyOfVersion,
  timestampOfVersion,
  versionKey,
} from "../../../engine/mvcc/keys.ts";
import { decodeWrite, isChange } from "../../../engine/mvcc/record/write.ts";
import {
  type DownloadRequest,
  DownloadRequestType,
  Pair,
  Pair_OP,
  RewriteRule,
} from "../../../engine/protocol/gen/import_sstpb.ts";
import { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { expiryOf, userValue } from "../../../engine/raw/value.ts";
import { DATA_PREFIX, fileKey, shown, userBound, userRangeOf } from "./keys.ts";
import type { SstReader } from "./sst/reader.ts";

/** BR puts it after a prefix to mean all keys with that prefix. */
const OPEN_END = "\xff".repeat(10);
const EXPIRY_BYTES = 8;

/** A version is ingested with equal start and commit timestamps, as the change feed expects. */
export type Version = Pair & { readonly commitTs: bigint };

/** The versions of a `write` file that belong in `region`. `values` is its `default` file. */
export async function* versionsOf(
  download: DownloadRequest,
  region: Region,
  writes: SstReader,
  values: SstReader | undefined,
): AsyncGenerator<Version, void, undefined> {
  const rule = download.rewriteRule ?? RewriteRule.make();
  const isEncoded = download.requestType === DownloadRequestType.Legacy;
  const given = rangeOf(download);
  const users = isEncoded ? { start: userBound(given.start), end: userBound(given.end) } : given;
  const { start, end } = within(users, userRangeOf(region, false));
  const oldStart = originalOf(rule, isEncoded ? encodeKey(start) : start);
  const from = fileKey(isEncoded ? oldStart : encodeKey(oldStart));
  const longValues = values?.entries(from);
  let previous: Key | undefined;
  for await (const entry of writes.entries(from)) {
    const stored = storedKeyOf(writes, entry.key);
    const encoded = keyOfVersion(stored);
    const original = stored.length > SUFFIX_BYTES ? decodeKey(encoded) : undefined;
    if (original === undefined) writes.damaged(`key ${shown(stored)} is not transactional`);
    const renamed = rewritten(rule, isEncoded ? encoded : original);
    if (renamed === undefined) return;
    const key = isEncoded ? decodeKey(renamed) : renamed;
    if (key === undefined) writes.unsupported("keys that the rewrite rule makes invalid");
    if (end !== EMPTY_KEY && key >= end) return;
    if (key < start) continue;

    const decoded = decodeWrite(entry.value);
    const oldCommitTs = timestampOfVersion(stored)!;
    if (!decoded.ok || decoded.write.startTs > oldCommitTs || oldCommitTs === MAX_TIMESTAMP) {
      writes.damaged(`the record of key ${shown(original)} is malformed`);
    }
    const { write } = decoded;
    if (!isChange(write)) continue;
    if (write.expiresAtMs !== 0) writes.unsupported(`an expiry on key ${shown(original)}`);
    if (key === previous) writes.unsupported(`several versions of key ${shown(original)}`);
    previous = key;
    const isDelete = write.type === "delete";
    let value = isDelete ? EMPTY_BYTES : write.shortValue;
    if (value === undefined) {
      const wanted = fileKey(versionKey(encoded, write.startTs));
      let found = (await longValues?.next())?.value;
      while (found !== undefined && found.key < wanted) found = (await longValues!.next()).value;
      if (found?.key !== wanted) {
        writes.damaged(`its default file lacks the value of key ${shown(original)}`);
      }
      ({ value } = found);
    }
    const op = isDelete ? Pair_OP.Delete : Pair_OP.Put;
    yield { ...Pair.make({ key, value, op }), commitTs: rule.newTimestamp || oldCommitTs };
  }
}

/** The pairs of a raw backup of API V1 that belong in `region`. */
export async function* rawPairsOf(
  download: DownloadRequest,
  region: Region,
  file: SstReader,
  hasTtl: boolean,
): AsyncGenerator<KvPair, void, undefined> {
  const rule = download.rewriteRule ?? RewriteRule.make();
  const { start, end } = within(rangeOf(download), userRangeOf(region, true));
  for await (const entry of file.entries(fileKey(originalOf(rule, start)))) {
    const key = rewritten(rule, storedKeyOf(file, entry.key));
    if (key === undefined || (end !== EMPTY_KEY && key >= end)) return;
    if (key < start) continue;
    const { value } = entry;
    if (hasTtl && value.length < EXPIRY_BYTES) file.damaged(`key ${shown(key)} has no expiry`);
    const expiresAt = Math.min(expiryOf(value, hasTtl), Number.MAX_SAFE_INTEGER);
    yield KvPair.make({ key, value: userValue(value, hasTtl), expiresAt });
  }
}

export function storedKeyOf(file: SstReader, key: Key): Key {
  if (!key.startsWith(DATA_PREFIX)) file.unsupported("keys that TiKV has not written");
  return key.slice(DATA_PREFIX.length) as Key;
}

/** Returns the request's range, with an exclusive end. */
function rangeOf({ sst, rewriteRule }: DownloadRequest): KeyRange {
  const { start = EMPTY_KEY, end = EMPTY_KEY } = sst?.range ?? {};
  if (end === EMPTY_KEY || end === (rewriteRule?.newKeyPrefix ?? "") + OPEN_END) {
    return { start, end: EMPTY_KEY };
  }
  return { start, end: sst?.endKeyExclusive === true ? end : keyAfter(end) };
}

/** Undefined if the rule does not cover the key. */
const rewritten = ({ oldKeyPrefix, newKeyPrefix }: RewriteRule, key: Key): Key | undefined =>
  key.startsWith(oldKeyPrefix)
    ? ((newKeyPrefix + key.slice(oldKeyPrefix.length)) as Key)
    : undefined;

/** No key below it is rewritten to `start` or above. */
const originalOf = ({ oldKeyPrefix, newKeyPrefix }: RewriteRule, start: Key): Key =>
  (oldKeyPrefix + (start.startsWith(newKeyPrefix) ? start.slice(newKeyPrefix.length) : "")) as Key;
