/** How much of a directory is plain or under each data key. Needs no key, and takes no lock. */
import type { DiskReader } from "../../engine/storage/disk.ts";
import { readDictionary } from "../../engine/storage/encryption/dictionary.ts";
import { isDataFile, readEncryptionHeader } from "../../engine/storage/encryption/header.ts";
import { plural, sizeText } from "../../runtime/text.ts";

interface Amount {
  files: number;
  bytes: number;
}

interface KeyUsage extends Amount {
  readonly id: string;
  readonly method: string;
  readonly created: string;
}

export interface EncryptionUsage {
  /** Oldest first. */
  readonly keys: readonly KeyUsage[];
  readonly plain: Amount;
  /** Under any key but the newest. */
  readonly oldKeys: Amount;
  /** Files whose header cannot be read, or whose key the dictionary lacks. */
  readonly unreadable: Amount;
}

const nothing = (): Amount => ({ files: 0, bytes: 0 });
const idText = (id: bigint): string => id.toString(16).padStart(16, "0");

/** A string says what is wrong with the dictionary. */
export function encryptionUsage(disk: DiskReader): EncryptionUsage | string {
  // Listed first: the keys of these files are then in the dictionary, also on a running node.
  const files = disk.list().filter(isDataFile);
  const dictionary = readDictionary(disk);
  if (typeof dictionary === "string") return dictionary;
  const keys = (dictionary?.keys ?? []).map(({ id, method, createdMs }) => ({
    id: idText(id),
    method,
    created: new Date(createdMs).toISOString(),
    ...nothing(),
  }));
  const byId = new Map(keys.map((key) => [key.id, key]));
  const usage = { keys, plain: nothing(), oldKeys: nothing(), unreadable: nothing() };
  for (const file of files) {
    const header = readEncryptionHeader(disk, file);
    const bytes = Math.max(disk.size(file) ?? 0, 0);
    if (header === "missing" || bytes === 0) continue;
    const key = typeof header === "string" ? undefined : byId.get(idText(header.keyId));
    const isPlain = header === "plain" || header === "short";
    const amounts = [key ?? (isPlain ? usage.plain : usage.unreadable)];
    if (key !== undefined && key !== keys.at(-1)) amounts.push(usage.oldKeys);
    for (const amount of amounts) {
      amount.files += 1;
      amount.bytes += bytes;
    }
  }
  return usage;
}

export function usageLines({ keys, plain, oldKeys, unreadable }: EncryptionUsage): string[] {
  const text = ({ files, bytes }: Amount): string => `${plural(files, "file")}, ${sizeText(bytes)}`;
  return [
    ...keys
      .filter((key) => key.files > 0 || key === keys.at(-1))
      .map((key) => `key ${key.id} (${key.method}, ${key.created}): ${text(key)}`),
    `under older keys: ${text(oldKeys)}`,
    `plain: ${text(plain)}`,
    ...(unreadable.files > 0 ? [`unreadable or without a key: ${text(unreadable)}`] : []),
  ];
}
