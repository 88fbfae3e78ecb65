/**
 * Keeps writes of plain bytes from spoiling a collection. A value without the version that the
 * other records have would be migrated again, and so change its meaning. Only the application has
 * the functions of the indexes, so a plain write bypasses them.
 */
import { hasPrefix, type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { tupleText } from "../../engine/base/tuple-text.ts";
import { definitionKeyOf } from "../../client/core/collections/layout.ts";
import { possiblePrefixes, unlessDenied } from "../../client/core/collections/nesting.ts";
import {
  collectionText,
  type Definition,
  readDefinitions,
  type Target,
} from "../../backup/node/collection-definitions.ts";
import { headerOf, versionOf } from "../../client/typed/version-header.ts";
import { CommandError, EXIT } from "../common/failure.ts";

interface Owner {
  readonly prefix: Key;
  readonly indexes: Definition;
}

const USE_OPTION = "pass --collection FILE#EXPORT";

/** Records of a subspace that has become a collection have no version until they are rewritten. */
const SAMPLED_RECORDS = 16;

export const lacksVersion = (value: Uint8Array): boolean => versionOf(value) === 0;

/** The versions of the first and the last records, in ascending order. 0 stands for none. */
export async function sampledVersions(
  { client, options }: Target,
  prefix: Key,
  counts: (key: Key) => boolean = () => true,
): Promise<number[]> {
  const range = { start: keyToBytes(prefix), end: keyToBytes(definitionKeyOf(prefix)) };
  const versions = new Set<number>();
  for (const reverse of [false, true]) {
    const sample = { ...options, ...range, reverse, limit: SAMPLED_RECORDS };
    for await (const { key, value } of client.scan(sample))
      if (counts(keyFromBytes(key))) versions.add(versionOf(value));
  }
  return [...versions].sort((a, b) => a - b);
}

/**
 * Whether the collection stores a version with its values, as all with JSON or MessagePack do. One
 * without records gets the answer `ifEmpty`.
 */
export async function hasVersions(
  target: Target,
  prefix: Key,
  ifEmpty: boolean = true,
): Promise<boolean> {
  const highest = (await sampledVersions(target, prefix)).at(-1);
  return highest === undefined ? ifEmpty : highest > 0;
}

/** Throws if a plain put of `value`, or without one a delete, would spoil a collection. */
export async function guardWrite(
  target: Target,
  key: Key,
  value: Uint8Array | undefined,
): Promise<void> {
  const prefixes = possiblePrefixes(key);
  // Binary keys often begin like a tuple. Such a key is no record, and no part of an index.
  const isStray =
    tupleText(key) === undefined && !prefixes.some((one) => hasPrefix(key, definitionKeyOf(one)));
  if (prefixes.length === 0 || (isStray && value === undefined)) return;
  const owner = await ownerOf(target, key, { mayBeHidden: isStray });
  if (owner !== undefined) {
    const { prefix, indexes } = owner;
    if (key >= definitionKeyOf(prefix))
      refuse(
        `the key is a part of the indexes of ${titleOf(prefix)}: ${USE_OPTION} to change a record, or run ctl migrate FILE to repair an index`,
      );
    if (indexes.length > 0) refuse(`the write would ${bypass(owner)}: ${USE_OPTION}`);
  }
  if (value === undefined || !lacksVersion(value)) return;
  const old = await target.client.get(keyToBytes(key), target.options);
  const version = old === undefined ? 0 : versionOf(old);
  if (owner !== undefined && (version > 0 || (await seesVersions(target, owner.prefix, key))))
    throw meaningError(owner.prefix);
  if (version > 0) refuseUnversioned("the stored value has", version);
  const ofSiblings =
    old === undefined && owner === undefined ? await siblingsVersion(target, key) : 0;
  if (ofSiblings > 0) refuseUnversioned("the values beside this key have", ofSiblings, IF_APART);
}

/**
 * Nothing stored says where the prefix of a subspace ends. So only the keys that differ from `key`
 * in nothing but their last element count as those of its subspace.
 */
async function siblingsVersion(target: Target, key: Key): Promise<number> {
  const parentOf = (one: Key): Key | undefined => {
    const prefixes = possiblePrefixes(one);
    return prefixes.at(-1) === one ? prefixes.at(-2) : undefined;
  };
  const parent = parentOf(key);
  if (parent === undefined) return 0;
  const isSibling = (other: Key): boolean => parentOf(other) === parent;
  return (await sampledVersions(target, parent, isSibling).catch(unlessDenied))?.at(-1) ?? 0;
}

const IF_APART = ". If the key is not in their subspace, write it from a program";

const refuseUnversioned = (holder: string, version: number, otherwise = ""): never =>
  refuse(
    `${holder} version ${version}, so programs would take one without a version for an old one and migrate it: begin the value with "${headerOf(version)}", or for a collection ${USE_OPTION}${otherwise}`,
  );

/** Throws if the range has only a part of a collection with an index. Then a bound lies in that. */
export async function guardRange(target: Target, range: KeyRange): Promise<void> {
  for (const bound of [range.start, range.end]) {
    const matters = (prefix: Key): boolean => {
      const keys = { start: prefix, end: `${prefix}\xff` as Key };
      const part = within(keys, range);
      return !isEmptyRange(part) && (part.start !== keys.start || part.end !== keys.end);
    };
    const owner = await ownerOf(target, bound, { matters });
    if (owner !== undefined && owner.indexes.length > 0)
      refuse(`the deletion would ${bypass(owner)}: ${USE_OPTION}, or delete its whole prefix`);
  }
}

/** `where` begins the message, as "line 7: ". */
export const meaningError = (prefix: Key, where: string = ""): CommandError =>
  new CommandError(
    EXIT.refused,
    `${where}the value lacks the version that the records of collection ${collectionText(prefix)} have, so programs would take it for an old one and migrate it: ${USE_OPTION}`,
  );

/** As `hasVersions`, among those records around `key` that the user's grants cover. */
async function seesVersions(target: Target, owner: Key, key: Key): Promise<boolean> {
  for (const prefix of possiblePrefixes(key).filter((one) => hasPrefix(one, owner))) {
    const answer = await hasVersions(target, prefix).catch(unlessDenied);
    if (answer !== undefined) return answer;
  }
  return true;
}

/** For a user whose grant has only a part of `prefix`. */
function hiddenError(prefix: Key): CommandError {
  const key = keyToBytes(definitionKeyOf(prefix)).toHex();
  return new CommandError(
    EXIT.refused,
    `permission denied: the write must read whether ${collectionText(prefix)} is a collection, whose indexes it would spoil (write as a user who may read that prefix, or grant read on the keys of its indexes, with --encoding hex --prefix ${key})`,
  );
}

/**
 * The innermost collection in which `key` lies, among the prefixes that `matters` accepts. Unless
 * `mayBeHidden`, it throws if the user's grants hide the answer.
 */
export async function ownerOf(
  target: Target,
  key: Key,
  {
    matters = () => true,
    mayBeHidden = false,
  }: { readonly matters?: (prefix: Key) => boolean; readonly mayBeHidden?: boolean } = {},
): Promise<Owner | undefined> {
  for (const prefix of possiblePrefixes(key).filter(matters).reverse()) {
    const found = await readDefinitions(target, [prefix]).catch(unlessDenied);
    if (found === undefined) {
      if (mayBeHidden) continue;
      // A user who may not read the key either needs the store's own refusal.
      await target.client.get(keyToBytes(key), target.options);
      throw hiddenError(prefix);
    }
    const indexes = found.get(prefix);
    if (indexes !== undefined) return { prefix, indexes };
  }
  return undefined;
}

const titleOf = (prefix: Key): string => `collection ${collectionText(prefix)}`;

const bypass = ({ prefix, indexes }: Owner): string =>
  `bypass the index ${indexes[0]!.name} of ${titleOf(prefix)}`;

function refuse(message: string): never {
  throw new CommandError(EXIT.refused, message);
}
