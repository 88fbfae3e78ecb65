/** Pieces of tables, from a file through the transport to the receiver's input. */
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { PieceMessage, StoreMessage } from "../../../engine/store/index.ts";
import { openDisk } from "../../../runtime/files/disk.ts";
import { SILENT } from "../../../runtime/log.ts";
import { listen } from "../../../runtime/network/demux.ts";
import { PieceSender } from "../../../server/node/piece-sender.ts";
import { createTransport } from "../../../server/peers/network.ts";
import { StoreMessages } from "../../../server/peers/store-messages.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";

const test = suite("runtime/piece sender");

const FILE_BYTES = 2 << 20;
const address = { region: 1, from: 2, to: 3, term: 4, last: false, bytes: new Uint8Array(0) };
const KINDS = [
  { type: "snapshot_chunk", index: 5, attempt: 6 },
  { type: "ingest_chunk", id: 5 },
  { type: "ingest_chunk", id: 5, isRequired: true },
];
const pieceOf = (sequence: number) =>
  ({ ...KINDS[sequence % KINDS.length], ...address, sequence }) as PieceMessage;

test("each piece arrives with the bytes of its range, or empty if the file lacks some", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-pieces-"));
  const content = randomBytes(FILE_BYTES);
  writeFileSync(join(directory, "table-1"), content);
  const opened = openDisk(directory);
  assert.ok(opened.ok);
  const received: StoreMessage[] = [];
  const messages: StoreMessages = new StoreMessages((to, bytes, body) =>
    sender!.send(to, bytes, body),
  );
  const listening = await listen(
    { host: "127.0.0.1", port: 0 },
    { peer: (socket) => receiver!.accept(socket) },
    undefined,
  );
  assert.ok(listening.ok);
  const [sender, receiver] = [1, 2].map((id) =>
    createTransport({
      self: () => ({ kind: "store", cluster: 7n, id }),
      resolve: () => Promise.resolve(listening.listener.address),
      received(_, bytes) {
        const decoded = messages.decode(bytes);
        return decoded.ok && received.push(...decoded.value) > 0;
      },
      unreachable: () => undefined,
      logger: SILENT,
      tls: undefined,
    }),
  );
  const pieces = new PieceSender(opened.disk, SILENT, (error) => assert.unreachable(String(error)));
  const range = fc.record({
    file: fc.constantFrom("table-1", "table-1", "table-1", "table-2"),
    offset: fc.nat(FILE_BYTES),
    length: fc.oneof(fc.integer({ min: 1, max: 300 }), fc.integer({ min: 1, max: 1 << 20 })),
  });
  const arrive = fc.property(fc.array(range, { maxLength: 20 }), async (ranges) => {
    for (const [i, one] of ranges.entries())
      pieces.add(one, (bytes, release) => messages.sendPiece(2, pieceOf(i), { bytes, release }));
    await eventually("all pieces arrive", () => received.length === ranges.length);
    for (const [i, message] of received.splice(0).entries()) {
      const { file, offset, length } = ranges[i]!;
      const isWhole = file === "table-1" && offset + length <= FILE_BYTES;
      assert.ok("bytes" in message);
      assert.ok(content.subarray(offset, isWhole ? offset + length : 0).equals(message.bytes));
      assert.equal({ ...message, bytes: address.bytes }, pieceOf(i));
    }
  });
  try {
    await fc.assert(arrive, { numRuns: 20 });
  } finally {
    listening.listener.stop();
    for (const transport of [sender, receiver]) transport!.close();
    await opened.disk.close();
    rmSync(directory, { recursive: true });
  }
});

test.run();
