/** Finds the bases of a backup, and opens and checks their files. */
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { DataFileReader, type FileInfo } from "./data-file.ts";
import type { Entries } from "./entries.ts";
import { type Backup, MANIFEST, type Manifest, PLAN, readManifest } from "./manifest.ts";
import { runPhase } from "./phase.ts";
import { BackupError, damaged, type Digest, type Directory, refuse, type Run } from "./ports.ts";

/** Each worker holds one file of each backup of a chain. */
export const MAX_CHAIN = 32;

export type Stored = Manifest & { readonly directory: Directory };
/** Newest first. The last one is a full backup. */
export type Chain<Link extends Stored = Stored> = readonly [Link, ...Link[]];

export async function openBackup(directory: Directory, digest: Digest): Promise<Backup> {
  const backup = await readManifest(directory, MANIFEST, digest);
  if (backup !== undefined) return backup;
  const isStarted = (await directory.read(PLAN, 0)) !== undefined;
  throw new BackupError(
    "damaged",
    isStarted
      ? `the backup in ${directory.path} is incomplete: finish it with backup --resume`
      : `${directory.path} holds no backup: ${MANIFEST} is missing`,
  );
}

/** Finds each base among `candidates`, or else at its recorded path. */
export async function basesOf(
  newest: Stored,
  candidates: readonly Directory[],
  digest: Digest,
): Promise<Backup[]> {
  const given = await Promise.all(candidates.map((one) => openBackup(one, digest)));
  const bases: Backup[] = [];
  for (let child: Stored = newest; child.base !== undefined; child = bases.at(-1)!) {
    if (bases.length + 1 === MAX_CHAIN) {
      refuse(`a chain has at most ${MAX_CHAIN} backups: take a full backup`);
    }
    const { path, sha256 } = child.base;
    const recorded = child.directory.resolve(path);
    const base =
      given.find((one) => one.sha256 === sha256) ??
      (await readManifest(recorded, MANIFEST, digest));
    if (base?.sha256 !== sha256) {
      const found = base === undefined ? "no complete backup" : "a different backup";
      const text = `the chain is broken: the base of ${child.directory.path} was ${recorded.path}, which holds ${found} (if it has moved, name it with --base)`;
      throw new BackupError("damaged", text);
    }
    bases.push(base);
  }
  const foreign = given.find(({ sha256 }) => !bases.some((base) => base.sha256 === sha256));
  if (foreign !== undefined) {
    refuse(`${foreign.directory.path} is not a base of ${newest.directory.path}`);
  }
  return bases;
}

export async function openChain(
  directory: Directory,
  candidates: readonly Directory[],
  digest: Digest,
): Promise<Chain<Backup>> {
  const newest = await openBackup(directory, digest);
  return [newest, ...(await basesOf(newest, candidates, digest))];
}

/** The puts and deletes of one backup, without its bases. */
export async function* readBackup(backup: Stored, range: KeyRange, digest: Digest): Entries {
  for (const file of filesIn(backup, range)) {
    yield* (await openFile(backup, file, digest)).chunks(range);
  }
}

export function filesIn({ files }: Manifest, range: KeyRange): readonly FileInfo[] {
  let first = 0;
  for (let last = files.length - 1; first < last;) {
    const middle = Math.ceil((first + last) / 2);
    if (files[middle]!.start <= range.start) first = middle;
    else last = middle - 1;
  }
  let end = first;
  while (end < files.length && !isEmptyRange(within(files[end]!, range))) end += 1;
  return files.slice(first, end);
}

/**
 * Compares every file that `range` needs with its manifest. Reads those that are not `isIntact`.
 */
export async function checkFiles(
  run: Run,
  chain: Chain,
  range: KeyRange,
  isIntact?: (backup: Stored, file: FileInfo) => Promise<boolean>,
): Promise<void> {
  const needed = chain.flatMap((backup) =>
    filesIn(backup, range).map((file) => ({ backup, file })),
  );
  // New buffers would cost a full garbage collection for every few files.
  const spares: Uint8Array[] = [];
  const inspect = async (backup: Stored, file: FileInfo): Promise<FileInfo> => {
    const into = spares.pop() ?? new Uint8Array(Math.ceil(1.25 * run.sizes.fileBytes));
    const found = (await openFile(backup, file, run.digest, into)).inspect();
    spares.push(into);
    return found;
  };
  await runPhase(run, "checking files", needed, async ({ backup, file }, progress) => {
    const isKnown = (await isIntact?.(backup, file)) === true;
    const found = isKnown ? file : await inspect(backup, file);
    const fields = Object.keys(found) as (keyof FileInfo)[];
    const hasStrayDeletes = backup.base === undefined && found.deletes > 0;
    if (hasStrayDeletes || fields.some((field) => found[field] !== file[field])) {
      damaged(backup.directory, file.name, "does not match the manifest");
    }
    progress.keys += file.puts + file.deletes;
    progress.bytes += file.bytes;
  });
}

export async function openFile(
  { directory }: Stored,
  { name, bytes: size, sha256 }: FileInfo,
  digest: Digest,
  into?: Uint8Array,
): Promise<DataFileReader> {
  const bytes =
    (await directory.read(name, size + 1, into)) ?? damaged(directory, name, "is missing");
  if (bytes.length < size) damaged(directory, name, `has ${bytes.length} of ${size} bytes`);
  if (bytes.length > size) damaged(directory, name, `is longer than ${size} bytes`);
  const reader = new DataFileReader(directory, name, bytes, digest);
  if (reader.sha256 !== sha256) damaged(directory, name, "does not match the manifest");
  return reader;
}
