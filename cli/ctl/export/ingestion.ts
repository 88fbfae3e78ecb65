/**
 * Writes ascending pairs into a new database as a restore would: in uploads of data files, which
 * the store turns into tables (docs/design/regions.md#ingestion).
 */
import { EMPTY_KEY, type Key, keyAfter } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { ChainFiles } from "../../../backup/core/chain-files.ts";
import type { ClusterData } from "../../../backup/core/cluster-data.ts";
import {
  type BuiltFile,
  builtFile,
  chunksOf,
  DataFileWriter,
} from "../../../backup/core/data-file.ts";
import { FileUploads } from "../../../backup/core/file-uploads.ts";
import { clusterInfo } from "../../../backup/core/pd-calls.ts";
import type { Sizes } from "../../../backup/core/ports.ts";
import { splitAndScatter } from "../../../backup/core/target.ts";
import type { Pair } from "../../../client/core/bytes.ts";
import { RangeCursor } from "../../../engine/storage/backup-file/reader.ts";
import { fail } from "../../../engine/base/assert.ts";

/** The files of one upload. */
interface Section extends KeyRange {
  readonly files: readonly BuiltFile[];
  readonly bytes: number;
}

export async function ingestAscending(
  data: ClusterData,
  batches: AsyncIterable<readonly Pair[]>,
): Promise<void> {
  const { sizes } = data.run;
  const [uploads, commitTs] = [FileUploads.ofBuiltFiles(data), await data.now()];
  const info = await clusterInfo(data.run, data.cluster);
  let regionBytes = 0;
  for await (const section of sectionsOf(batches, sizes)) {
    // A region that the store splits by itself would lose an upload.
    if (regionBytes > 0 && regionBytes + section.bytes > sizes.regionBytes) {
      await splitAndScatter(data, [section.start], info);
      regionBytes = 0;
    }
    regionBytes += section.bytes;
    async function* files(): ChainFiles {
      yield* section.files;
    }
    for (const range of await uploads.upload(section, files, commitTs, () => undefined)) {
      for (const { bytes } of section.files) {
        const cursor = new RangeCursor(bytes, range, () => fail("a built file is valid"), true);
        for (const entries of chunksOf(cursor)) await data.ingest(entries, commitTs);
      }
    }
  }
}

async function* sectionsOf(
  batches: AsyncIterable<readonly Pair[]>,
  { fileBytes, uploadBytes }: Sizes,
): AsyncGenerator<Section> {
  let section: Section = { start: EMPTY_KEY, end: EMPTY_KEY, files: [], bytes: 0 };
  let writer = new DataFileWriter();
  let last = EMPTY_KEY;
  const endFile = (): void => {
    const end: Key = keyAfter(last);
    const files = [...section.files, builtFile(writer, { start: section.end, end })];
    section = { ...section, end, files, bytes: section.bytes + writer.bytes };
    writer = new DataFileWriter();
  };
  for await (const batch of batches) {
    for (const { key, value, expiresAtMs } of batch)
      writer.add({ key, value, expiresAt: expiresAtMs });
    last = batch.at(-1)?.key ?? last;
    if (writer.bytes < fileBytes) continue;
    endFile();
    if (section.bytes < uploadBytes) continue;
    yield section;
    section = { start: section.end, end: section.end, files: [], bytes: 0 };
  }
  if (writer.bytes > 0) endFile();
  if (section.bytes > 0) yield section;
}
