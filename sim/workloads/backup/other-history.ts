/** Files as a copy of the cluster could have left them, after their histories have diverged. */
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { type Chain, openBackup } from "../../../backup/core/chain.ts";
import { DATA_FILE, dataFileName, DataFileWriter } from "../../../backup/core/data-file.ts";
import { encodeManifest, MANIFEST } from "../../../backup/core/manifest.ts";
import {
  lastSegment,
  readSegment,
  timestampKey,
  writeSegment,
} from "../../../backup/core/log-segment.ts";
import type { Digest } from "../../../backup/core/ports.ts";
import { DataFileCursor, hasValidDigest } from "../../../engine/storage/backup-file/reader.ts";
import { crcDigest, Volume } from "./directory.ts";

/** A mark that no backup of a run has. */
const FOREIGN_MARK = 1n << 63n;

/**
 * A base with the cluster, range and timestamp of `own`, but only one key, with an invented value.
 */
export function foreignBase(volume: Volume, path: string, [own]: Chain): Chain {
  const writer = new DataFileWriter(true);
  writer.add({ key: own.start, value: keyToBytes(own.start), expiresAt: 0 });
  const range = { start: own.start, end: own.end };
  const { info, bytes } = writer.finish(dataFileName(1), own.id, range, crcDigest);
  const manifest = { ...own, base: undefined, mark: FOREIGN_MARK, files: [info] };
  volume.files(path).set(info.name, bytes).set(MANIFEST, encodeManifest(manifest, crcDigest));
  return [{ ...manifest, directory: volume.directory(path) }];
}

/** Gives one data file of an interrupted backup invented contents. */
export function replaceOneFile(files: Map<string, Uint8Array>, digest: Digest = crcDigest): void {
  const found = [...files].find(
    ([name, bytes]) => DATA_FILE.test(name) && hasValidDigest(bytes, digest),
  );
  if (found === undefined) return;
  const [name, bytes] = found;
  const { id, range } = new DataFileCursor(bytes);
  const writer = new DataFileWriter();
  writer.add({ key: range.start, value: keyToBytes(range.start), expiresAt: 0 });
  files.set(name, writer.finish(name, id, range, digest).bytes);
}

/**
 * Ends a log with a commit that the cluster lacks, and with a mark that it has never recorded.
 * Returns the time of that commit, or undefined if the log has no segment to take it.
 */
export async function addUndoneCommit(
  volume: Volume,
  path: string,
  digest: Digest = crcDigest,
): Promise<bigint | undefined> {
  if (!volume.files(path).has(MANIFEST)) return undefined;
  const backup = await openBackup(volume.directory(path), digest);
  const last = await lastSegment(backup, digest);
  if (last.number === 0 || last.to === last.from) return undefined;
  const { changes } = await readSegment(backup, last.number, digest);
  const key = Key(`${timestampKey(last.to)}${backup.start}\xff undone`);
  const writer = new DataFileWriter();
  for (const change of changes) if (change.key !== key) writer.add(change);
  writer.add({ key, value: keyToBytes(backup.start), expiresAt: 0 });
  // The writes of `volume` take time, may fail, and are checked against this history.
  const plain = new Volume();
  const copy = { ...backup, directory: plain.directory(path) };
  await writeSegment(copy, { ...last, mark: FOREIGN_MARK }, writer, digest);
  for (const [name, bytes] of plain.files(`${path}/log`))
    volume.files(`${path}/log`).set(name, bytes);
  return last.to;
}
