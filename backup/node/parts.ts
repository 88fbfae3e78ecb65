/** Opens the parts of a backup, each of which is a backup in a folder of its directory. */
import { type Chain, openBackup, openChain } from "../core/chain.ts";
import { damaged, type Digest, type Directory } from "../core/ports.ts";

/** `bases` are the directories that the user has named as the bases of the whole backup. */
export async function openParts(
  [{ directory, parts = [] }]: Chain,
  bases: readonly Directory[],
  digest: Digest,
): Promise<Chain[]> {
  const chains: Chain[] = [];
  for (const { folder, sha256 } of parts) {
    const own = await basesOfPart(folder, bases, digest);
    const chain = await openChain(directory.folder(folder), own, digest);
    if (chain[0].sha256 !== sha256) damaged(directory, folder, "holds a different backup");
    chains.push(chain);
  }
  return chains;
}

/** The same part of each base. A part that a base lacks began anew with the backup after it. */
export async function basesOfPart(
  folder: string,
  bases: readonly Directory[],
  digest: Digest,
): Promise<Directory[]> {
  const found = await Promise.all(bases.map((base) => openBackup(base, digest)));
  const newestFirst = found.toSorted((a, b) => Number(b.timestamp - a.timestamp));
  const end = newestFirst.findIndex(({ parts }) => !parts?.some((one) => one.folder === folder));
  return newestFirst
    .slice(0, end < 0 ? undefined : end)
    .map(({ directory }) => directory.folder(folder));
}
