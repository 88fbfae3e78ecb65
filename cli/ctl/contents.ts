/** What the frames of a log or a manifest say: for people a line each, for programs as a value. */
import type { Key } from "../../engine/base/bytes.ts";
import { escaped, keyToBytes } from "../../engine/base/bytes.ts";
import { createWire } from "../../engine/base/wire.ts";
import type { Decoded } from "../../engine/base/wire.ts";
import { describeRecord } from "../../engine/storage/describe.ts";
import { decodeBatch } from "../../engine/storage/log/record.ts";
import { decodeEdit } from "../../engine/storage/lsm/manifest/edit.ts";
import type { TableMeta } from "../../engine/storage/table/types.ts";
import { plural, sizeText } from "../../runtime/text.ts";

export interface Contents {
  readonly lines: readonly string[];
  readonly value: object;
}

export function batchContents(payload: Uint8Array): Decoded<Contents> {
  const batch = decodeBatch(payload, createWire());
  if (!batch.ok) return batch;
  const records = batch.value.records.map(describeRecord);
  return { ok: true, value: { lines: records, value: { oldest: batch.value.oldest, records } } };
}

export function editContents(payload: Uint8Array): Decoded<Contents> {
  const edit = decodeEdit(payload, createWire());
  if (!edit.ok) return edit;
  const { batch, nextNumber, added, removed, applyStates, forgotten, quarantined, repaired } =
    edit.value;
  const { unreadable, deferred } = edit.value;
  const regions = (name: string, list: readonly number[]): string[] =>
    list.length === 0 ? [] : [`${name} regions ${list.join(" ")}`];
  const lines = [
    `log sequence number ${batch}; next file number ${nextNumber}`,
    ...added.map(
      ({ level, table }) => `add file ${table.number} at level ${level}: ${tableText(table)}`,
    ),
    ...removed.map(
      ({ cf, level, number }) => `delete file ${number} at level ${level}, column family ${cf}`,
    ),
    ...applyStates.map(
      ({ region, applied, appliedTerm, meta }) =>
        `apply state region=${region} applied=${applied} term=${appliedTerm} meta=${meta.length} bytes`,
    ),
    ...regions("remove apply state of", forgotten),
    ...regions("quarantine", quarantined),
    ...regions("end quarantine of", repaired),
    ...(unreadable === undefined ? [] : [`unreadable files: ${unreadable.join(" ") || "none"}`]),
    ...(deferred === undefined ? [] : [plural(deferred.length, "deferred write")]),
  ];
  const value = {
    batch,
    nextNumber,
    added: added.map(({ level, table }) => ({ level, number: table.number, ...tableValue(table) })),
    removed,
    marks: applyStates.map(({ meta, ...applyState }) => ({
      ...applyState,
      metaBytes: meta.length,
    })),
    forgotten,
    quarantined,
    repaired,
    ...(unreadable && { unreadable }),
  };
  return { ok: true, value: { lines, value } };
}

export function tableText(meta: TableMeta): string {
  const entries = `${meta.entries.toLocaleString("en")} entr${meta.entries === 1 ? "y" : "ies"}`;
  const tombstones = plural(meta.tombstones, "tombstone");
  const largest = meta.largestExclusive ? `before ${bound(meta.largest)}` : escaped(meta.largest);
  return (
    `table of column family ${meta.cf}, ${sizeText(meta.size)}, ${entries} (${tombstones}), ` +
    `${plural(meta.rangeTombstones.length, "range tombstone")}, keys ${escaped(meta.smallest)} to ${largest}`
  );
}

/** The end of a range of keys. */
export const bound = (end: Key): string => (end === "" ? "the end" : escaped(end));

export const hexOf = (bytes: Uint8Array): string => bytes.toHex();
export const keyHex = (key: Key): string => hexOf(keyToBytes(key));

export const tableValue = (meta: TableMeta): object => ({
  cf: meta.cf,
  size: meta.size,
  entries: meta.entries,
  tombstones: meta.tombstones,
  crc32: meta.crc32,
  smallest: keyHex(meta.smallest),
  largest: keyHex(meta.largest),
  largestExclusive: meta.largestExclusive,
  clears: meta.rangeTombstones.map(({ start, end }) => ({
    start: keyHex(start),
    end: keyHex(end),
  })),
});
