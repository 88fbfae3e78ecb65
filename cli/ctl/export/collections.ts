/**
 * What an import does to collections. It keeps a definition of the target that has the same indexes
 * as the file's, and finds the indexes that the import leaves wrong.
 *
 * An index stays right if the file has the whole collection, and changes no record of the target.
 * Only a matching digest says that a file is whole, and names the range for which that holds.
 */
import { isDeepStrictEqual } from "node:util";
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { definitionKeyOf } from "../../../client/core/collections/layout.ts";
import type { Spoiling } from "../../../client/core/collections/marks.ts";
import { possiblePrefixes, unlessDenied } from "../../../client/core/collections/nesting.ts";
import { comparable } from "../../../client/core/collections/stored-index.ts";
import {
  collectionText,
  type DefinedIndex,
  type Definition,
  entriesOf,
  type IndexesToBuild,
  namesOf,
  parseDefinition,
  progressKeyOf,
  readDefinitions,
  type Target,
  toBuild,
} from "../../../backup/node/collection-definitions.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { hasVersions, lacksVersion, meaningError } from "../../collections/guard.ts";
import type { LineDigest } from "./digest.ts";
import type { NumberedPair } from "./reader.ts";

interface Collection {
  readonly prefix: Key;
  readonly definitionKey: Key;
  inFile?: Definition;
  /** The file's definition, unless the target keeps its own. It is stored after all other keys. */
  definition?: Uint8Array | undefined;
  inTarget?: Definition | undefined;
  /** Whether the target has records that the file's entries may not describe. */
  hasOtherRecords?: boolean;
  /** Whether a record of the file has a version. */
  hasVersions?: boolean;
  /** The first record without a version that the import would write. */
  unversioned?: { readonly line: number; readonly isJson: boolean };
  /** Whether the import writes or deletes one of its keys. */
  isChanged?: boolean;
}

type FileDigest = Pick<LineDigest, "state" | "whole">;

/** Each takes about 1 KiB of memory. */
const MAX_COLLECTIONS = 100_000;
/** The prefixes whose definitions are remembered as read. In a sorted file, few of them recur. */
const MAX_READ_PREFIXES = 10_000;
/** A user who may read nothing would otherwise be refused once for each key. */
const MAX_HIDDEN_PREFIXES = 64;
const OPEN_OBJECT = 0x7b;

export class ImportedCollections {
  readonly #overwrite: boolean;
  readonly #digest: FileDigest;
  readonly #collections = new Map<Key, Collection>();
  /** The prefixes whose definitions the user may not read. */
  readonly #hidden = new Set<Key>();
  readonly #readPrefixes = new Set<Key>();
  /** The definitions and positions of builds that stay as the target has them. */
  readonly #keptKeys = new Set<Key>();

  /** `digest` is read after the first pass. */
  constructor(overwrite: boolean, digest: FileDigest) {
    this.#digest = digest;
    this.#overwrite = overwrite;
  }

  /** The first pass over the file. A definition follows its records, so it is needed in advance. */
  findDefinitions(batch: readonly NumberedPair[]): void {
    for (const { key, value } of batch) {
      const prefix = key.endsWith("\xfe") ? possiblePrefixes(key).at(-1) : undefined;
      if (prefix === undefined || definitionKeyOf(prefix) !== key) continue;
      const definition = parseDefinition(value);
      if (definition === undefined) continue;
      const collection = this.#collectionOf(prefix);
      collection.inFile = definition;
      collection.definition = new Uint8Array(value);
    }
  }

  /**
   * The second pass. Refuses a definition that has other indexes than the target's. A new database
   * is no `target`, because it has nothing to compare.
   */
  async compare(target: Target | undefined, batch: readonly NumberedPair[]): Promise<void> {
    if (target === undefined && this.#collections.size === 0) return;
    const prefixes = batch.map(({ key }) => possiblePrefixes(key));
    if (target !== undefined) await this.#readDefinitions(target, new Set(prefixes.flat()));
    const replaced: Collection[] = [];
    for (const [i, pair] of batch.entries()) {
      // Collections do not nest, so a key that lies in one belongs to none with a shorter prefix.
      const last = prefixes[i]!.findLast(
        (one) => this.#hidden.has(one) || this.#collections.has(one),
      );
      if (last !== undefined && this.#hidden.has(last)) throw hiddenError(last);
      for (const prefix of prefixes[i]!) {
        const collection = this.#collections.get(prefix);
        if (collection === undefined) continue;
        if (pair.key < collection.definitionKey)
          collection.hasVersions ||= !lacksVersion(pair.value);
        else if (pair.key > collection.definitionKey || collection.inFile === undefined) continue;
        else if (this.#overwrite || collection.inTarget === undefined) replaced.push(collection);
        else this.#keepDefinition(collection, pair.line);
      }
    }
    if (target !== undefined) await this.#findOtherRecords(target, replaced);
  }

  withoutKept(pairs: readonly NumberedPair[]): readonly NumberedPair[] {
    if (this.#keptKeys.size === 0) return pairs;
    return pairs.filter(({ key }) => !this.#keptKeys.has(key));
  }

  /** Whether `whileMarked` stores this pair, which is a definition. */
  isStoredLast({ key }: NumberedPair): boolean {
    if (!key.endsWith("\xfe")) return false;
    return this.#collections.get(key.slice(0, -1) as Key)?.definition !== undefined;
  }

  /** For `whileMarked`, after the second pass. */
  spoiling(): Spoiling[] {
    return [...this.#collections.values()]
      .filter(({ isChanged }) => isChanged)
      .map((collection) => ({
        prefix: collection.prefix,
        during: namesOf(collection.inTarget ?? []),
        after: namesOf(this.#indexesOf(collection)).filter(
          (name) => !this.#staysRight(collection, name),
        ),
        known: collection.inTarget && namesOf(collection.inTarget),
        definition: collection.definition,
      }))
      .filter(({ known, definition }) => known !== undefined || definition !== undefined);
  }

  /** Follows `compare` of the batch that has these pairs. */
  noteChanges(pairs: readonly NumberedPair[]): void {
    if (this.#collections.size === 0) return;
    for (const { key, value, line } of pairs) {
      let innermost: Collection | undefined;
      for (const prefix of possiblePrefixes(key)) {
        const collection = this.#collections.get(prefix);
        if (collection !== undefined) (innermost = collection).isChanged = true;
      }
      if (innermost !== undefined && key < innermost.definitionKey && lacksVersion(value))
        innermost.unversioned ??= { line, isJson: value[0] === OPEN_OBJECT };
    }
  }

  /**
   * Refuses a record without a version in a collection that has versions. Records that were adopted
   * from a subspace rightly lack one, but only an unedited export of the collection shows that.
   * Follows the second pass.
   */
  async refuseUnversioned(target: Target | undefined): Promise<void> {
    const { state } = this.#digest;
    for (const collection of this.#collections.values()) {
      const { prefix, unversioned, inFile, inTarget } = collection;
      if (unversioned === undefined || (inFile !== undefined && state === "matching")) continue;
      // An edit may have removed the version of every record.
      const isVersioned =
        collection.hasVersions === true ||
        inFile?.some(({ version }) => Number(version) > 1) === true ||
        (state === "edited" && unversioned.isJson) ||
        (inTarget !== undefined && (await hasVersions(target!, prefix, inFile === undefined)));
      if (!isVersioned) continue;
      const error = meaningError(prefix, `line ${unversioned.line}: `);
      error.message +=
        " with a file of plain records. If it is such an old value, as an export has written it, add --allow-unversioned";
      throw error;
    }
  }

  indexesToBuild(after: "complete" | "stopped"): IndexesToBuild {
    const changed = [...this.#collections.values()].filter(({ isChanged }) => isChanged);
    const affected = changed.map((collection) => ({
      prefix: collection.prefix,
      indexes: this.#indexesOf(collection).filter(
        ({ name }) => after === "stopped" || !this.#staysRight(collection, name),
      ),
    }));
    return toBuild(affected);
  }

  /** The indexes of both definitions, each in the state that it has after the import. */
  #indexesOf({ inFile: saved = [], inTarget = [] }: Collection): Definition {
    const all = this.#overwrite ? [...inTarget, ...saved] : [...saved, ...inTarget];
    return [...new Map(all.map((index) => [index.name, index])).values()];
  }

  /** Whether the index is as right after a complete import as it was in the file's database. */
  #staysRight({ prefix, inFile, inTarget, hasOtherRecords }: Collection, name: string): boolean {
    const { whole } = this.#digest;
    const saved = inFile?.find((index) => index.name === name);
    if (whole === undefined || saved === undefined || hasOtherRecords === true) return false;
    if (whole.start > prefix || (whole.end !== "" && whole.end < entriesOf(prefix, saved).end))
      return false;
    const present = inTarget?.find((index) => index.name === name);
    // The entries of an unfinished build are incomplete, and another version may compute others.
    return (
      present === undefined ||
      (present.state === "ready" &&
        isDeepStrictEqual(withoutHistory(present), withoutHistory(saved)))
    );
  }

  async #readDefinitions(target: Target, prefixes: ReadonlySet<Key>): Promise<void> {
    if (this.#readPrefixes.size > MAX_READ_PREFIXES) this.#readPrefixes.clear();
    const unread = [...prefixes].filter((prefix) => !this.#readPrefixes.has(prefix));
    for (const prefix of unread) this.#readPrefixes.add(prefix);
    // Inner collections come first, because each excuses a hidden prefix around it.
    await this.#readGranted(
      target,
      unread.sort((a, b) => b.length - a.length),
    );
  }

  /** A store refuses a whole batch because of one key, so a refused batch is halved. */
  async #readGranted(target: Target, prefixes: readonly Key[]): Promise<void> {
    const found = await readDefinitions(target, prefixes).catch(unlessDenied);
    if (found !== undefined) {
      for (const [prefix, definition] of found) this.#collectionOf(prefix).inTarget = definition;
    } else if (prefixes.length > 1) {
      await this.#readGranted(target, prefixes.slice(0, prefixes.length >> 1));
      await this.#readGranted(target, prefixes.slice(prefixes.length >> 1));
    } else if (this.#hidden.add(prefixes[0]!).size > MAX_HIDDEN_PREFIXES + this.#collections.size)
      throw hiddenError(prefixes[0]!);
  }

  /** One scan passes all collections before the next key of the target, which is often empty. */
  async #findOtherRecords(target: Target, collections: readonly Collection[]): Promise<void> {
    const sorted = collections.toSorted((a, b) => (a.prefix < b.prefix ? -1 : 1));
    const ends = sorted.map(({ prefix }) => definitionKeyOf(prefix));
    const lastEnd = ends.reduce((a, b) => (a < b ? b : a), "" as Key);
    // Null if the target has no further key, and undefined if that is unknown.
    let next: Key | null | undefined;
    let maySpan = true;
    for (const [i, collection] of sorted.entries()) {
      const { prefix } = collection;
      if (maySpan && next !== null && (next === undefined || next < prefix))
        next = await firstKey(target, prefix, lastEnd).catch(unlessDenied);
      // A grant may cover the collections, and not the keys between them.
      maySpan &&= next !== undefined;
      const first = maySpan ? next : await firstKey(target, prefix, ends[i]!).catch(unlessDenied);
      collection.hasOtherRecords = first === undefined || (first !== null && first < ends[i]!);
    }
  }

  #keepDefinition(collection: Collection, line: number): void {
    const { prefix, inFile: saved = [], inTarget = [] } = collection;
    if (!isDeepStrictEqual(declarationsOf(saved), declarationsOf(inTarget))) {
      throw new CommandError(
        EXIT.refused,
        `line ${line}: collection ${collectionText(prefix)} has ${describe(saved)} in the file, but ${describe(inTarget)} in the target (build or drop indexes until they agree, or replace the definition with --overwrite)`,
      );
    }
    collection.definition = undefined;
    this.#keptKeys.add(definitionKeyOf(prefix));
    for (const index of saved) this.#keptKeys.add(progressKeyOf(prefix, index));
  }

  #collectionOf(prefix: Key): Collection {
    const collection = this.#collections.get(prefix) ?? {
      prefix,
      definitionKey: definitionKeyOf(prefix),
    };
    if (this.#collections.set(prefix, collection).size <= MAX_COLLECTIONS) return collection;
    throw new CommandError(
      EXIT.refused,
      `the file has keys of over ${MAX_COLLECTIONS} collections, whose indexes one import cannot check: divide it before the first key of a collection`,
    );
  }
}

function hiddenError(prefix: Key): CommandError {
  const key = keyToBytes(definitionKeyOf(prefix)).toHex();
  return new CommandError(
    EXIT.refused,
    `permission denied: the import must read whether ${collectionText(prefix)} is a collection, whose indexes it would spoil (import as a user who may write that prefix, or grant write on the definition alone, with --encoding hex --prefix ${key})`,
  );
}

async function firstKey({ client, options }: Target, from: Key, to: Key): Promise<Key | null> {
  const [start, end] = [keyToBytes(from), keyToBytes(to)];
  for await (const { key } of client.scan({ ...options, start, end, limit: 1, keysOnly: true }))
    return keyFromBytes(key);
  return null;
}

const withoutHistory = (index: DefinedIndex): object => ({ ...index, id: 0, repaired: 0 });

/** What programs declare, without the fields that record the history of one database. */
const declarationsOf = (definition: Definition): ReadonlyMap<string, object> =>
  new Map(
    definition.map(({ name, key, unique }) => [
      name,
      { key: Array.isArray(key) ? comparable(key) : key, unique },
    ]),
  );

function describe(definition: Definition): string {
  const texts = definition.map(
    ({ name, key, unique }) =>
      `${name} (${unique === true ? "unique, " : ""}${JSON.stringify(key)})`,
  );
  if (texts.length === 0) return "no index";
  return `the ${texts.length === 1 ? "index" : "indexes"} ${texts.join(", ")}`;
}
