/** The search for the intact batches of a log with unreadable pages. */
import * as assert from "uvu/assert";
import type { StoreId } from "../../../engine/base/ids.ts";
import { createWire } from "../../../engine/base/wire.ts";
import type { DiskReader } from "../../../engine/storage/disk.ts";
import { segmentFile } from "../../../engine/storage/files.ts";
import { encodeFrame, encodeHeader, FRAME_BYTES, seedOf } from "../../../engine/storage/frame.ts";
import { intactBatches } from "../../../engine/storage/log/intact-batches.ts";
import { encodeBatch } from "../../../engine/storage/log/record.ts";
import { readerOf } from "../../../sim/disk/reader.ts";
import { suite } from "../../harness.ts";

const test = suite("storage/intact-batches");
const PAGE = 4096;
const identity = { cluster: 1n, store: 1 as StoreId };

/** The number of batches found, if the first of two ends at `end` and a page fails its reads. */
function found(end: number, badPage: number): number | undefined {
  const wire = createWire();
  const payload = encodeBatch({ oldest: 1, records: [] }, wire).slice();
  const bytes = new Uint8Array(4 * PAGE);
  bytes.set(encodeHeader({ kind: "log", identity, number: 1, sequence: 1, oldest: 1, chain: 0 }));
  for (const [i, at] of [end - FRAME_BYTES - payload.length, end].entries())
    bytes.set(encodeFrame(seedOf(bytes), i + 1, at, payload), at);
  const files = { list: () => [segmentFile(1)], size: () => bytes.length, free: () => 0 };
  // The page's first bytes can be read on their own, as when an error is transient.
  const read: DiskReader["read"] = (_, at, length) =>
    at < (badPage + 1) * PAGE && at + length > badPage * PAGE + FRAME_BYTES
      ? { ok: false, reason: "io_error" }
      : { ok: true, bytes: bytes.slice(at, at + length) };
  return intactBatches(readerOf(files, read), [1], identity, wire)?.batches.length;
}

test("the end is unknown if an unreadable page follows the last intact batch", () => {
  for (const end of [PAGE - FRAME_BYTES, PAGE - 1, PAGE]) assert.is(found(end, 1), undefined);
});

test("an unreadable page does not matter behind the zeros that end the log", () => {
  assert.is(found(PAGE, 2), 2);
});

test.run();
