/**
 * Backups built without a cluster, and the contents of those in `test/fixtures/golden/backup-1`.
 */
import { fileURLToPath } from "node:url";
import { EMPTY_KEY, Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { openBackup } from "../../../backup/core/chain.ts";
import { dataFileName, DataFileWriter, type FileInfo } from "../../../backup/core/data-file.ts";
import type { Entry } from "../../../backup/core/entries.ts";
import {
  type Backup,
  encodeManifest,
  MANIFEST,
  type Manifest,
} from "../../../backup/core/manifest.ts";
import type { Directory } from "../../../backup/core/ports.ts";
import { sha256 } from "../../../backup/node/directory.ts";
import type { KeyValue } from "../../../client/index.ts";

/** Format 1. Never rewrite these files: every later release must restore them. */
export const GOLDEN: string = fileURLToPath(
  new URL("../../../../test/fixtures/golden/backup-1", import.meta.url),
);
export const YEAR_2200 = 7_258_118_400;

export const entry = (key: string, value?: string, expiresAt: number = 0): Entry => ({
  key: Key(key),
  value: value === undefined ? undefined : keyToBytes(Key(value)),
  expiresAt,
});

/** Writes two entries to each file. */
export async function writeBackup(
  directory: Directory,
  entries: readonly Entry[],
  fields: Partial<Manifest> = {},
): Promise<Backup> {
  const { id = "test" } = fields;
  const files: FileInfo[] = [];
  for (let i = 0; i === 0 || i < entries.length; i += 2) {
    const writer = new DataFileWriter();
    for (const one of entries.slice(i, i + 2)) writer.add(one);
    const range = { start: files.at(-1)?.end ?? EMPTY_KEY, end: entries[i + 2]?.key ?? EMPTY_KEY };
    const { info, bytes } = writer.finish(dataFileName(files.length + 1), id, range, sha256);
    await directory.write(info.name, bytes);
    files.push(info);
  }
  const manifest: Manifest = {
    id,
    clusterId: 7n,
    apiVersion: 1,
    mode: "transactional",
    keyspace: undefined,
    cf: "default",
    start: EMPTY_KEY,
    end: EMPTY_KEY,
    timestamp: composeTimestamp(1_700_000_000_000, 0),
    base: undefined,
    files,
    ...fields,
  };
  await directory.write(MANIFEST, encodeManifest(manifest, sha256));
  return openBackup(directory, sha256);
}

export async function writeGolden(root: Directory): Promise<void> {
  const keys = [entry("\0\xff", "\xfe\0"), entry("a", "1"), entry("b", "2"), entry("empty", "")];
  const full = await writeBackup(root.resolve("full"), [...keys, entry("long", "x".repeat(300))], {
    id: "full",
  });
  await writeBackup(root.resolve("incremental"), [entry("a"), entry("b", "3"), entry("c", "4")], {
    id: "incremental",
    timestamp: composeTimestamp(1_700_000_060_000, 0),
    base: { path: "../full", sha256: full.sha256 },
  });
  const raw = [
    entry("expired", "1", 1_700_000_100),
    entry("expiring", "2", YEAR_2200),
    entry("lasting", "3"),
  ];
  await writeBackup(root.resolve("raw"), raw, {
    id: "raw",
    mode: "raw",
    apiVersion: 2,
    keyspace: "shop",
  });
}

/** As `key=value`, one character a byte. */
export async function pairsOf(scan: AsyncIterable<KeyValue>): Promise<string[]> {
  const pairs: string[] = [];
  for await (const { key, value } of scan)
    pairs.push(`${keyFromBytes(key)}=${keyFromBytes(value)}`);
  return pairs;
}

/** The message with which `work` fails. */
export const messageOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "succeeded",
    (error: unknown) => (error as Error).message,
  );
