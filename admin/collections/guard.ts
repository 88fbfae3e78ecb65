/**
 * Keeps writes of plain bytes from spoiling a collection. A value without the version that the
 * other records have would be migrated again, and so change its meaning. Only the application has
 * the functions of the indexes, so a plain write bypasses them.
 */
import { type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { definitionKeyOf } from "../../engine/client/collections/layout.ts";
import { collectionText, type Target } from "../../runtime/backup/collection-definitions.ts";
import { versionOf } from "../../runtime/client/typed/version-header.ts";
import { CommandError, EXIT } from "../cli/failure.ts";

/** Records of a subspace that has become a collection have no version until they are rewritten. */
const SAMPLED_RECORDS = 16;

export const lacksVersion = (value: Uint8Array): boolean => versionOf(value) === 0;

/**
 * Whether the collection stores a version with its values, as all with JSON or MessagePack do. One
 * without records counts as such.
 */
export async function hasVersions({ client, options }: Target, prefix: Key): Promise<boolean> {
  const range = { start: keyToBytes(prefix), end: keyToBytes(definitionKeyOf(prefix)) };
  let isEmpty = true;
  for (const reverse of [false, true]) {
    const sample = { ...options, ...range, reverse, limit: SAMPLED_RECORDS };
    for await (const { value } of client.scan(sample)) {
      if (!lacksVersion(value)) return true;
      isEmpty = false;
    }
  }
  return isEmpty;
}

/** `where` begins the message, as "line 7: ". */
export const meaningError = (prefix: Key, where: string = ""): CommandError =>
  new CommandError(
    EXIT.refused,
    `${where}the value lacks the version that the records of collection ${collectionText(prefix)} have, so programs would take it for an old one and migrate it: pass --collection FILE#EXPORT`,
  );
