/**
 * Most schemas leave out the stored fields that they do not know, such as those that a later
 * release of the program has added. A write gives each object its own unknown fields back:
 *
 * 1. An object that a read has returned, or a spread copy of it, has those of its origin
 *    (`origins.ts`), wherever it is now in the record.
 * 2. A new record has the top-level ones of the record that it replaces.
 * 3. Any other new object has those of an object at its place that looks the same.
 *
 * If a new object may be a changed or moved one that had unknown fields, the write is refused.
 */
import { equalBytes } from "../../engine/base/bytes.ts";
import { copyOf, define, fieldAt, isPlain, isSame, type Path, pathText, tagOf } from "./fields.ts";
import { hasNewObject, type Placed } from "./new-objects.ts";
import type { Origin, Recognised, Source } from "./origins.ts";
import { accepts, isSchema, type StandardSchema } from "./schema.ts";
import { optionsOf } from "./schema-structure.ts";
import { fieldsOf, firstUnknown, isObject, itemsOf, listLike } from "./stored-objects.ts";
import { contentId, objectsIn, partsOf, type SchemaRead } from "./stored-objects.ts";
import { unknownId, unknownNames } from "./stored-objects.ts";

/** The value that a write replaces. */
export interface Replaced extends SchemaRead {
  readonly bytes: Uint8Array;
}

/** A recognised object of the write, with the stored objects that it stands for. */
interface Claim {
  readonly reads: readonly SchemaRead[];
  readonly names: readonly string[];
}

const REPLACES = "a new object takes the place of the one that has it";
const AMBIGUOUS =
  "To keep it, change the object that a read has returned, or a copy such as { ...object }. " +
  "To remove it, delete the record, and then put it under the same key";

/** `next` with the unknown fields of its objects. `next` is a result of `schema`. */
export function withUnknownFields(
  schema: StandardSchema,
  next: unknown,
  recognised: readonly Recognised[],
  replaced: Replaced | undefined,
): unknown {
  const merge = new Merge(recognised, replaced);
  const isNew = !recognised.some(({ path }) => path.length === 0);
  const [unknown] = isNew && replaced && isObject(next) ? unknownNames(replaced) : [];
  if (unknown !== undefined && optionOf(schema, next) !== optionOf(schema, replaced!.value))
    throw ambiguous([unknown], "the new record is of another option of the union");
  const content = merge.merged(next, replaced, []);
  merge.refuseMoved();
  return content;
}

export const fieldText = (path: Path): string =>
  `the stored field ${JSON.stringify(pathText(path))}, which the schema does not know`;

class Merge {
  /** By the path in the written value, as JSON. */
  readonly #claims = new Map<string, Claim>();
  /** The stored objects that recognised ones stand for. */
  readonly #claimed = new Set<unknown>();
  /** The stored objects that new ones continue. */
  readonly #kept = new Set<unknown>();
  /** The new inner objects that get no unknown fields. */
  readonly #plain: Placed[] = [];
  /** The unknown fields of the recognised objects that the replaced value does not have as read. */
  readonly #outdated = new Set<string>();
  readonly #replaced: Replaced | undefined;
  readonly #sources = new Map<Source, SchemaRead>();
  readonly #parts = new Map<SchemaRead, Map<Path[number], SchemaRead>>();
  /** The objects of the replaced value by their known content. It is made when it is needed. */
  #byContent: Map<string, SchemaRead[]> | undefined;

  constructor(recognised: readonly Recognised[], replaced: Replaced | undefined) {
    this.#replaced = replaced;
    for (const { path, origins, names } of recognised) {
      const reads = origins.map((origin) => this.#resolve(origin));
      for (const { stored } of reads) this.#claimed.add(stored);
      this.#claims.set(JSON.stringify(path), { reads, names });
    }
  }

  /** `old` is the stored object that was at the place of `next`. */
  merged(next: unknown, old: SchemaRead | undefined, path: Path): unknown {
    // Whoever removes an object removes all its fields.
    if (!isObject(next)) return next;
    const claim = this.#claims.get(JSON.stringify(path));
    const before = claim === undefined ? this.#predecessor(next, old, path) : undefined;
    const reads = claim?.reads ?? (before ? [before] : []);
    const items = itemsOf(next);
    if (items !== undefined) return this.#mergedList(next, items, reads.at(-1), path);
    const fields = fieldsOf(next);
    if (fields === undefined) return next;
    if (path.length > 0 && !claim && (!before || unknownNames(before).length === 0))
      this.#plain.push({ path, fields });
    const result = { ...fields };
    let isChanged = false;
    for (const [name, field] of Object.entries(fields)) {
      if (!isObject(field)) continue;
      const part = reads.map((read) => this.#partsOf(read).get(name)).findLast(Boolean);
      define(result, name, this.merged(field, part, [...path, name]));
      isChanged ||= result[name] !== field;
    }
    for (const read of reads)
      for (const name of unknownNames(read) as string[]) {
        // The schema of this write may know more than that of the read.
        if (Object.hasOwn(fields, name) && (claim?.names.includes(name) ?? true)) continue;
        define(result, name, fieldAt(read.stored, [name]));
        isChanged = true;
      }
    return isChanged ? result : next;
  }

  /** Throws if an object with unknown fields is gone, and the record has a new one anywhere. */
  refuseMoved(): void {
    if (this.#replaced === undefined || this.#plain.length === 0) return;
    const [others, gone]: [Placed[], Placed[]] = [[], []];
    let lost: Path | undefined;
    for (const [path, read] of objectsIn(this.#replaced, [], partsAndDefaults)) {
      const fields = fieldsOf(read.value);
      if (!fields || path.length === 0 || this.#claimed.has(read.stored)) continue;
      const [name] = unknownNames(read);
      if (name === undefined) others.push({ path, fields });
      else if (!this.#kept.has(read.stored) && !this.#outdated.has(unknownId(read))) {
        gone.push({ path, fields });
        lost ??= [...path, name];
      }
    }
    if (lost !== undefined && hasNewObject(this.#plain, others, gone))
      throw ambiguous(lost, "the object that has it is gone, and the record has a new one");
  }

  /** The stored object that a new one continues, if any. */
  #predecessor(next: object, old: SchemaRead | undefined, path: Path): SchemaRead | undefined {
    // After the deletion of the record, its new objects continue no stored ones.
    if (old === undefined || !this.#replaced || this.#claimed.has(old.stored)) return undefined;
    const isSameKind = isPlain(old.stored) ? fieldsOf(next) : itemsOf(old.stored) && itemsOf(next);
    if (!isSameKind) {
      const lost = firstUnknown(old.stored, old.value, this.#claimed);
      if (lost !== undefined) throw ambiguous([...path, ...lost], REPLACES);
      return undefined;
    }
    const [name] = unknownNames(old);
    if (name !== undefined && path.length > 0 && contentId(next) !== contentId(old.value))
      throw ambiguous([...path, name], REPLACES);
    this.#kept.add(old.stored);
    return old;
  }

  #mergedList(
    next: object,
    items: readonly unknown[],
    old: SchemaRead | undefined,
    path: Path,
  ): object {
    const parts = old === undefined ? [] : [...this.#partsOf(old).values()];
    const leftOut = old === undefined ? [] : unknownNames(old);
    if (leftOut.length > 0 && items.length !== parts.length)
      throw ambiguous([...path, leftOut[0]!], "the tuple has another length");
    const isMap = tagOf(next) === "Map";
    // The items of a tuple are told apart by their position.
    const olds = leftOut.length > 0 ? parts : this.#pairedItems(items, parts, isMap, path);
    const merged = items.map((item, i) =>
      isMap
        ? (item as unknown[]).map((half, at) =>
            this.merged(half, olds[i] && this.#partsOf(olds[i]).get(at), [...path, i, at]),
          )
        : this.merged(item, olds[i], [...path, i]),
    );
    const rest = leftOut.length > 0 ? itemsOf(old!.stored)!.slice(parts.length) : [];
    return listLike(next, [...merged, ...rest]);
  }

  /** For each new item, the stored one with the same content, or in a map with the same key. */
  #pairedItems(
    items: readonly unknown[],
    parts: readonly SchemaRead[],
    isMap: boolean,
    path: Path,
  ): readonly (SchemaRead | undefined)[] {
    const lostIn = ({ stored, value }: SchemaRead): Path | undefined =>
      firstUnknown(stored, value, this.#claimed);
    const refuse = (part: SchemaRead, why: string): never => {
      throw ambiguous([...path, parts.indexOf(part), ...lostIn(part)!], why);
    };
    if (!this.#replaced || !parts.some(lostIn)) return [];
    const isNew = (i: number): boolean => !this.#claims.has(JSON.stringify([...path, i]));
    const idOf = (item: unknown): string => contentId(isMap ? (item as unknown[])[0] : item);
    if (!isMap && parts.every(({ value }, i) => isNew(i) && isSame(value, items[i]))) return parts;
    const free = parts.filter(({ stored }) => !this.#claimed.has(stored));
    const equal = Map.groupBy(free.toReversed(), ({ value }) => idOf(value));
    const mixed = new Set(
      equal.values().filter((all) => all.some(({ stored }) => !isSame(stored, all[0]!.stored))),
    );
    return items.map((item, i) => {
      if (!isObject(item) || !isNew(i)) return undefined;
      const twins = equal.get(idOf(item));
      const twin = twins && mixed.has(twins) ? twins.find(lostIn) : undefined;
      if (twin !== undefined) refuse(twin, "several items of the list look the same");
      return twins?.pop();
    });
  }

  /**
   * The stored object of an origin. Another process may have changed its unknown fields since the
   * read, so the value that the write replaces counts, if the object can be found there.
   */
  #resolve({ source, path }: Origin): SchemaRead {
    const replaced = this.#replaced;
    const sourceRead = this.#sources.getOrInsertComputed(source, () => source.read());
    const own = this.#partAt(sourceRead, path)!;
    if (replaced === undefined) return own;
    const atPlace = this.#partAt(replaced, path);
    if (atPlace !== undefined && (path.length === 0 || equalBytes(source.bytes, replaced.bytes)))
      return narrowed(atPlace, own);
    this.#byContent ??= Map.groupBy(
      objectsIn(replaced, [], (one) => this.#partsOf(one)).map(([, read]) => read),
      ({ value }) => contentId(value),
    );
    const alike = this.#byContent.get(contentId(own.value)) ?? [];
    if (alike.length === 1) return alike[0]!;
    const untouched = alike.find(({ stored }) => isSame(stored, own.stored));
    const found = untouched ?? alike.find((one) => one === atPlace);
    if (found === undefined) this.#outdated.add(unknownId(own));
    return found ?? own;
  }

  #partAt(read: SchemaRead, path: Path): SchemaRead | undefined {
    return path.reduce<SchemaRead | undefined>(
      (outer, name) => outer && this.#partsOf(outer).get(name),
      read,
    );
  }

  #partsOf(read: SchemaRead): Map<Path[number], SchemaRead> {
    return this.#parts.getOrInsertComputed(read, () => partsOf(read));
  }
}

/** An object that the schema adds to each read is no new one, so it counts as stored. */
function partsAndDefaults(read: SchemaRead): Map<Path[number], SchemaRead> {
  const parts = partsOf(read);
  for (const [name, value] of Object.entries(fieldsOf(read.value) ?? {}))
    if (isObject(value) && !isObject(parts.get(name)?.stored))
      parts.set(name, { stored: value, value });
  return parts;
}

/** `current` without the fields that the program's own read, by another schema, has left out. */
function narrowed(current: SchemaRead, own: SchemaRead): SchemaRead {
  const known = fieldsOf(current.value) ?? {};
  const unseen = unknownNames(own).filter((name) => Object.hasOwn(known, name));
  if (unseen.length === 0) return current;
  const seen = Object.entries(known).filter(([name]) => !unseen.includes(name));
  return { stored: current.stored, value: Object.fromEntries(seen) };
}

const optionOf = (schema: StandardSchema, value: unknown): unknown =>
  optionsOf(schema)?.find((option) => isSchema(option) && accepts(option, copyOf(value)));

const ambiguous = (path: Path, why: string): Error =>
  new Error(`it is unclear what becomes of ${fieldText(path)}, because ${why}. ${AMBIGUOUS}`);
