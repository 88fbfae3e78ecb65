/** A backup as a copy of the cluster could have taken it, after their histories have diverged. */
import { keyToBytes } from "../../../engine/base/bytes.ts";
import type { Chain } from "../../../engine/client/backup/chain.ts";
import { dataFileName, DataFileWriter } from "../../../engine/client/backup/data-file.ts";
import { encodeManifest, MANIFEST } from "../../../engine/client/backup/manifest.ts";
import { crcDigest, type Volume } from "./directory.ts";

/** No backup of a run has it. */
const FOREIGN_MARK = 1n << 63n;

/** It has the cluster, range and timestamp of `own`, but only one key, with an invented value. */
export function foreignBase(volume: Volume, path: string, [own]: Chain): Chain {
  const writer = new DataFileWriter(true);
  writer.add({ key: own.start, value: keyToBytes(own.start), expiresAt: 0 });
  const range = { start: own.start, end: own.end };
  const { info, bytes } = writer.finish(dataFileName(1), own.id, range, crcDigest);
  const manifest = { ...own, base: undefined, mark: FOREIGN_MARK, files: [info] };
  volume.files(path).set(info.name, bytes).set(MANIFEST, encodeManifest(manifest, crcDigest));
  return [{ ...manifest, directory: volume.directory(path) }];
}
