/** The last write of a node that stops cleanly; see `closingBatch`. */
import { closingBatch } from "../../engine/storage/log/lane.ts";
import type { StorageState } from "../../engine/storage/state.ts";
import type { NodeDisk } from "../../runtime/files/node-disk.ts";

/** `storage` is the last state of a stopped driver. A failure leaves the log as a crash would. */
export async function closeLog(disk: NodeDisk, storage: StorageState): Promise<void> {
  const written = await disk.lastWritten("log");
  const { writing } = storage.log;
  if (writing !== undefined && writing.ticket !== written) return;
  const operations = closingBatch(storage);
  if (operations === undefined) return;
  await new Promise((resolve) => disk.performSlice(operations, resolve));
}
