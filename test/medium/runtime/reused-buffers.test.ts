/** Nothing may keep a view of a buffer that is reused, so these tests overwrite it each time. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { DataFile } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { encodeFrame } from "../../../engine/storage/frame.ts";
import { reusedBuffer } from "../../../runtime/files/reused-buffer.ts";
import { FrameWriter } from "../../../runtime/grpc/frame-writer.ts";
import { MessageReader } from "../../../runtime/grpc/frame.ts";
import * as frames from "../../../runtime/http2/frames.ts";
import { HeaderBlocks } from "../../../runtime/http2/header-blocks.ts";
import { encodeHeaders } from "../../../runtime/http2/hpack.ts";
import { Outbox } from "../../../runtime/http2/outbox.ts";
import { type Connection, ServerStream } from "../../../runtime/http2/stream.ts";
import { listen, PEER_MAGIC } from "../../../runtime/network/demux.ts";
import { FrameSplitter } from "../../../runtime/network/frame.ts";
import { readBorrowed } from "../../../runtime/network/socket-reads.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/reused buffers");

const MAX_BYTES = 70_000;
const SOURCE = createHash("shake128", { outputLength: 1 << 20 }).digest();
const sizes = fc.oneof(fc.nat(8), fc.nat(MAX_BYTES));
const bodies = fc
  .array(sizes, { maxLength: 6 })
  .map((all) => all.map((size, i) => new Uint8Array(SOURCE.subarray(i, i + size))));
const cuts = fc.array(sizes, { maxLength: 30 });

function lend(whole: Buffer, lengths: readonly number[], take: (chunk: Buffer) => void): void {
  let at = 0;
  for (const length of [...lengths, whole.length]) {
    const chunk = whole.subarray(at, (at += length));
    take(chunk);
    chunk.fill(0xee);
  }
}

const areSame = (a: readonly Uint8Array[], b: readonly Uint8Array[]): boolean =>
  a.length === b.length && a.every((bytes, i) => Buffer.compare(bytes, b[i]!) === 0);

test("a peer's frames outlast their chunks, and keep no larger buffer in memory", async () => {
  await fc.assert(
    fc.property(bodies, cuts, (sent, lengths) => {
      const splitter = new FrameSplitter(MAX_BYTES);
      const seen: Uint8Array[] = [];
      const whole = Buffer.concat(sent.flatMap((body) => [frames.words(body.length), body]));
      lend(whole, lengths, (chunk) => splitter.push(chunk, (frame) => seen.push(frame) > 0));
      assert.ok(seen.every(({ buffer, length }) => buffer.byteLength <= Math.max(length, 8192)));
      assert.ok(areSame(seen, sent));
    }),
  );
});

test("gRPC messages outlast their chunks", async () => {
  await fc.assert(
    fc.property(bodies, cuts, fc.boolean(), (sent, lengths, borrows) => {
      const reader = new MessageReader(MAX_BYTES, borrows);
      const seen: Uint8Array[] = [];
      const framed = sent.flatMap((body) => [Buffer.of(0), frames.words(body.length), body]);
      let incomplete = 0;
      lend(Buffer.concat(framed), lengths, (chunk) => {
        reader.push(borrows ? chunk : Buffer.from(chunk));
        incomplete += chunk.length;
        for (let next = reader.next(); next.type === "message"; next = reader.next()) {
          seen.push(next.bytes);
          incomplete -= 5 + next.bytes.length;
        }
        assert.is(reader.size, incomplete);
        assert.is(reader.next().type, incomplete === 0 ? "empty" : "partial");
      });
      assert.ok(areSame(seen, sent));
    }),
  );
});

test("a header block outlasts its frames", () => {
  const blocks = new HeaderBlocks(1000);
  let type: number = frames.HEADERS;
  lend(encodeHeaders({ name: "value" }), [3, 4], (payload) => {
    blocks.take({ type, flags: 0, stream: 1, payload });
    type = frames.CONTINUATION;
  });
  const block = blocks.take({ type, flags: frames.END_HEADERS, stream: 1, payload: Buffer.of() });
  assert.is(block?.decoded.ok && block.decoded.headers["name"], "value");
});

test("a message in buffers has the same bytes, and no copy of its large fields", async () => {
  const writer = new FrameWriter();
  await fc.assert(
    fc.property(bodies, fc.nat(1), (buffers, puts) => {
      const file = DataFile.make({ buffers, puts });
      const framed = writer.viewOrBuffers(DataFile, file);
      const kept = Array.isArray(framed) ? framed : [framed.slice()];
      writer.view(DataFile, DataFile.make({ buffers: [SOURCE] }));
      assert.ok(Buffer.concat(kept).equals(writer.view(DataFile, file)));
      for (const part of buffers) assert.is(kept.includes(part), part.length >= 32 << 10);
    }),
  );
  const slice = DataFile.make({ buffers: [SOURCE.subarray(0, MAX_BYTES)] });
  assert.not(Array.isArray(writer.viewOrBuffers(DataFile, slice)));
});

/** A stream whose socket reads what it was given only when `complete` is called. */
function slowStream() {
  const writes: (readonly [Buffer, (() => void) | undefined])[] = [];
  const wire: Buffer[] = [];
  const socket = {
    writable: true,
    cork() {},
    uncork() {},
    write: (chunk: Buffer, done?: () => void) => writes.push([chunk, done]),
  };
  const budget = { limitBytes: Infinity, usedBytes: 0 };
  const outbox = new Outbox(socket as unknown as Socket, budget, () => undefined);
  const connection = { outbox, sendable: 1 << 14, sent() {}, blocked() {} };
  const stream = new ServerStream(connection as unknown as Connection, 1, {}, 0, 0);
  const complete = (count: number): void => {
    outbox.flush();
    for (const [chunk, done] of writes.splice(0, count)) {
      wire.push(Buffer.from(chunk));
      done?.();
    }
  };
  const received = (): Buffer => {
    const reader = new frames.FrameReader();
    reader.push(Buffer.concat(wire));
    const payloads: Buffer[] = [];
    for (let frame = reader.next(); typeof frame === "object"; frame = reader.next())
      payloads.push(frame.payload);
    return Buffer.concat(payloads);
  };
  const open = (bytes: number): void => {
    stream.window += bytes;
    stream.flush();
  };
  return { stream, open, complete, received, sent: [] as Buffer[] };
}

test("a send buffer is not reused before its socket has written it", async () => {
  const step = fc.tuple(fc.nat(1), fc.nat(200_000), fc.nat(200_000), fc.nat(30));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const clients = [slowStream(), slowStream()];
      for (const [i, [which, size, window, completions]] of steps.entries()) {
        const { stream, open, complete, sent } = clients[which]!;
        sent.push(SOURCE.subarray(i, i + size));
        lend(Buffer.from(sent.at(-1)!), [], (bytes) => stream.writeCopy(bytes));
        open(window);
        complete(completions);
      }
      for (const { open, complete, received, sent } of clients) {
        open(1 << 30);
        complete(Infinity);
        assert.ok(received().equals(Buffer.concat(sent)));
      }
    }),
  );
});

test("a frame of the log has nothing of the one before it", async () => {
  await fc.assert(
    fc.property(bodies, (payloads) => {
      const bufferOf = reusedBuffer();
      for (const payload of payloads) {
        const frame = encodeFrame(1, 2, 3, payload, undefined, bufferOf);
        assert.ok(areSame([frame], [encodeFrame(1, 2, 3, payload)]));
        frame.fill(0xee);
      }
    }),
  );
});

test("an accepted socket is read in order and to its end, through a reused buffer", async () => {
  const seen: Buffer[] = [];
  const buffers = new Set<ArrayBufferLike>();
  const take = (chunk: Buffer): void => {
    seen.push(Buffer.from(chunk));
    buffers.add(chunk.buffer);
  };
  const host = "127.0.0.1";
  const listening = await listen({ host, port: 0 }, { peer: (one) => readBorrowed(one, take) });
  assert.ok(listening.ok);
  const sent = Buffer.concat([Buffer.from(PEER_MAGIC), SOURCE]);
  await once(connect(listening.listener.address.port, host).end(sent).resume(), "close");
  listening.listener.stop();
  assert.ok(Buffer.concat(seen).equals(sent));
  assert.ok(buffers.size < seen.length, "this version of Node reads into new buffers");
});

test.run();
