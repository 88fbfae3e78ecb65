/** Backup directories in memory, whose writes take time and can fail. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { entriesIn } from "../../../backup/core/chain-files.ts";
import type { Entries } from "../../../backup/core/entries.ts";
import type { Chain, Stored } from "../../../backup/core/chain.ts";
import { writeU32 } from "../../../engine/base/big-endian.ts";
import { crc32 } from "../../../engine/base/checksum.ts";
import {
  DEFAULT_SIZES,
  type Digest,
  DIGEST_BYTES,
  type Directory,
} from "../../../backup/core/ports.ts";
import { joined } from "../../../engine/storage/backup-file/format.ts";
import { unlessExpired } from "../../checkers/expiry.ts";

/** Stands in for SHA-256, which needs the host. */
export const crcDigest: Digest = (content) => {
  const bytes = joined(content);
  const digest = new Uint8Array(DIGEST_BYTES);
  writeU32(crc32(bytes, 0, bytes.length), digest, 0);
  return digest;
};

export class Volume {
  /** Called before each write or removal. It may wait or throw. */
  beforeChange: () => Promise<void> = () => Promise.resolve();
  afterWrite: (name: string) => void = () => undefined;
  readonly #directories = new Map<string, Map<string, Uint8Array>>();

  files(path: string): Map<string, Uint8Array> {
    return this.#directories.getOrInsertComputed(path, () => new Map());
  }

  directory(path: string): Directory {
    const files = this.files(path);
    return {
      path,
      list: () => Promise.resolve([...files.keys()]),
      read: (name, maxBytes) => Promise.resolve(files.get(name)?.slice(0, maxBytes)),
      write: (name, content) =>
        this.beforeChange().then(() => {
          files.set(name, joined(content));
          this.afterWrite(name);
        }),
      remove: (name) => this.beforeChange().then(() => void files.delete(name)),
      pathTo: (other) => other.path,
      resolve: (other) => this.directory(other),
      folder: (name) => this.directory(`${path}/${name}`),
    };
  }
}

/** The keys of `range` as a restore reads them. */
export const readChain = (chain: readonly Stored[], range: KeyRange, digest: Digest): Entries =>
  entriesIn({ digest, sizes: DEFAULT_SIZES }, chain, range);

/** Without those that have expired at `ts`. */
export async function valuesIn(
  chain: Chain,
  range: KeyRange,
  ts = 0n,
): Promise<Map<Key, Uint8Array>> {
  const values = new Map<Key, Uint8Array>();
  for await (const chunk of readChain(chain, range, crcDigest)) {
    for (const { key, value, expiresAt } of chunk)
      if (unlessExpired({ expiresAtMs: expiresAt }, ts)) values.set(key, value!);
  }
  return values;
}
