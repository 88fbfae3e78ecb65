/**
 * A program may put a value long after its read, and more than once. The value then gets the
 * unknown fields that the record has now, unless that may be another record under a reused key.
 */
import { equalBytes } from "../../engine/base/bytes.ts";
import { isSame, type Path } from "./fields.ts";
import type { Origin, Recognised, Source } from "./origins.ts";
import { contentId, fieldsOf, itemsOf, objectsIn, type SchemaRead } from "./stored-objects.ts";
import { unknownId, unknownNames } from "./stored-objects.ts";
import { fieldText, type Replaced } from "./unknown-fields.ts";

/** A put of objects that a read has returned. */
interface Put {
  /** The known fields of the record. */
  readonly value: unknown;
  readonly recognised: readonly Recognised[];
}

interface UnknownPart {
  readonly field: Path;
  readonly place: string;
}

/** For each read, its last put, and the put that this one replaces in case it does not commit. */
const puts = new WeakMap<Source, readonly Put[]>();

export function notePut(put: Put, replaced: Replaced | undefined): void {
  for (const source of sourcesOf(put.recognised)) {
    const before = replaced && putOf(source, replaced);
    puts.set(source, before ? [before, put] : [put]);
  }
}

/** If the known fields are as the program has put them, its objects count as read from there. */
export function asLastPut(all: readonly Recognised[], replaced: Replaced): readonly Recognised[] {
  const newer = new Map<Origin, Origin>();
  for (const source of sourcesOf(all)) {
    const put = equalBytes(source.bytes, replaced.bytes) ? undefined : putOf(source, replaced);
    if (put === undefined) continue;
    const now: Source = { ...source, bytes: replaced.bytes, read: () => replaced };
    for (const { path, origins } of put.recognised)
      for (const origin of origins)
        if (origin.source === source) newer.getOrInsert(origin, { source: now, path });
  }
  if (newer.size === 0) return all;
  return all.map((one) => ({ ...one, origins: one.origins.map((old) => newer.get(old) ?? old) }));
}

/**
 * If others have changed both the known and the unknown fields of a record since its read, its key
 * may have been deleted and reused. The write would then mix the fields of two records.
 */
export function refuseReusedKey(
  all: readonly Recognised[],
  replaced: Replaced,
  next: unknown,
): void {
  const sources = [...sourcesOf(all[0]?.path.length === 0 ? all.slice(0, 1) : all)];
  if (sources.length === 0 || sources.some(({ bytes }) => equalBytes(bytes, replaced.bytes)))
    return;
  const known = idInAnyOrder(replaced.value);
  const fields = sources.map((source) => {
    const read = source.read();
    return idInAnyOrder(read.value) === known ? undefined : changedField(read, replaced);
  });
  if (fields.includes(undefined) || isSame(next, replaced.value)) return;
  throw new Error(
    "the key may have another record than when this value was read, and the value would get or " +
      `erase ${fieldText(fields[0]!)}. To update the present record, read and put it in one ` +
      "transaction. To replace it, delete it first",
  );
}

const sourcesOf = (all: readonly Recognised[]): Set<Source> =>
  new Set(all.flatMap(({ origins }) => origins.map(({ source }) => source)));

const putOf = (source: Source, replaced: Replaced): Put | undefined =>
  puts.get(source)?.findLast(({ value }) => isSame(value, replaced.value));

/** An unknown field that differs from those of `read`. An inner object may be added or removed. */
function changedField(read: SchemaRead, now: SchemaRead): Path | undefined {
  const [name] = unknownNames(now);
  if (name !== undefined && unknownId(read) !== unknownId(now)) return [name];
  const [before, after] = [unknownParts(read), unknownParts(now)];
  const added = [...after].flatMap(([id, part]) => (before.has(id) ? [] : part));
  if (added.length === 0 || before.keys().some((id) => !after.has(id))) return added[0]?.field;
  const bare = objectsIn(read).filter(([, one]) => unknownNames(one).length === 0);
  const places = new Set(bare.map(([path, one]) => placeOf(path, one)));
  return added.find(({ place }) => places.has(place))?.field;
}

/** An object in a list has no lasting position, so its known fields tell which it is. */
function placeOf(path: Path, { value }: SchemaRead): string {
  const names = path.filter((step) => typeof step === "string");
  return contentId(names.length === path.length ? [names] : [names, value]);
}

/** By the unknown fields of each object that has some, the path of the first, and its place. */
function unknownParts(record: SchemaRead): Map<string, UnknownPart> {
  const parts = new Map<string, UnknownPart>();
  for (const [path, read] of objectsIn(record)) {
    const [name] = unknownNames(read);
    if (name !== undefined)
      parts.set(unknownId(read), { field: [...path, name], place: placeOf(path, read) });
  }
  return parts;
}

/** Sorting a list does not make it another record. */
function idInAnyOrder(value: unknown): string {
  const fields = fieldsOf(value);
  const parts = fields
    ? Object.entries(fields).map(([name, field]) => contentId(name) + idInAnyOrder(field))
    : itemsOf(value)?.map(idInAnyOrder);
  return parts === undefined ? contentId([value]) : `(${parts.toSorted().join()})`;
}
