/** Mutated HTTP/2 conversations, over an in-memory socket so that a seed repeats exactly. */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { GrpcServer } from "../../../runtime/grpc/server.ts";
import * as frames from "../../../runtime/http2/frames.ts";
import { encodeHeaders, HeaderDecoder } from "../../../runtime/http2/hpack.ts";
import { suite } from "../../harness.ts";
import { startEchoServer } from "../../rig/runtime/echo-service.ts";
import { headersFrame, messageFrame, REQUEST, SETTINGS } from "../../rig/runtime/raw-http2.ts";
import { fuzzOptions, mutated } from "../../rig/fuzz/mutation.ts";

const test = suite("fuzz/http2");
const { frameOf, words } = frames;
const GZIPPED = gzipSync("text");
const BLOCK = encodeHeaders(REQUEST);
/** RFC 7541, C.4.1: Huffman code and the dynamic table. */
const INDEXED_BLOCK = Buffer.from("828684418cf1e3c2e5f23a6ba0ab90f4ff", "hex");
const CHAT = { ...REQUEST, ":path": "/test.Echo/Chat", "grpc-encoding": "gzip" };
const setting = (id: number, value: number): Buffer =>
  frameOf(frames.SETTINGS, 0, 0, frames.settingsPayload([[id, value]]));

const EXCHANGES: readonly ((id: number) => readonly Buffer[])[] = [
  (id) => [headersFrame(id), messageFrame(id, "text")],
  (id) => [
    headersFrame(id),
    messageFrame(id, "never"),
    frameOf(frames.RST_STREAM, 0, id, words(8)),
  ],
  (id) => [
    headersFrame(id),
    frameOf(frames.DATA, frames.PADDED, id, Buffer.of(1, 0, 0, 0, 0, 9, 0)),
  ],
  (id) => [frameOf(frames.HEADERS, frames.END_HEADERS | frames.END_STREAM, id, INDEXED_BLOCK)],
  (id) => [
    headersFrame(id, CHAT),
    frameOf(frames.DATA, 0, id, Buffer.of(1, 0, 0, 0, GZIPPED.length, ...GZIPPED)),
    frameOf(frames.WINDOW_UPDATE, 0, id, words(3)),
    headersFrame(id, { trailer: "1" }, frames.END_STREAM),
  ],
  (id) => [
    frameOf(frames.HEADERS, 0, id, BLOCK.subarray(0, 9)),
    frameOf(frames.CONTINUATION, frames.END_HEADERS, id, BLOCK.subarray(9)),
    messageFrame(id, "fail:3:text"),
  ],
  (id) => [setting(frames.INITIAL_WINDOW_SIZE, id), setting(frames.HEADER_TABLE_SIZE, 0)],
  (id) => [
    frameOf(frames.PING, 0, 0, words(id, id)),
    frameOf(frames.PRIORITY, 0, id, Buffer.alloc(5)),
  ],
];

async function converse(server: GrpcServer, bytes: Uint8Array, size: number): Promise<Buffer> {
  const output: Buffer[] = [];
  const socket = new Duplex({
    read: () => undefined,
    write(chunk: Buffer, _, done) {
      output.push(chunk);
      done();
    },
  });
  server.accept(socket as Socket);
  const input = Buffer.concat([frames.PREFACE, SETTINGS, bytes]);
  for (let at = 0; at < input.length; at += size)
    socket.emit("data", input.subarray(at, at + size));
  await nextTurn();
  socket.destroy();
  await nextTurn();
  return Buffer.concat(output);
}

test("the server never throws, sends only valid frames, and releases all it held", async () => {
  const server = await startEchoServer();
  const seen = new Set<number>();
  const anyConversation = fc
    .array(fc.constantFrom(...EXCHANGES), { minLength: 1 })
    .map((exchanges) => Buffer.concat(exchanges.flatMap((exchange, i) => exchange(2 * i + 1))));
  const property = fc.property(mutated(anyConversation), fc.nat(300), async (bytes, size) => {
    const [reader, decoder] = [new frames.FrameReader(), new HeaderDecoder(4096, 1 << 16)];
    reader.push(await converse(server.grpc, bytes, size + 1));
    const ended = new Set<number>();
    for (let frame = reader.next(); frame !== undefined; frame = reader.next()) {
      assert.ok(typeof frame !== "number");
      const { type, flags, stream, payload } = frame;
      seen.add(type);
      if (type === frames.HEADERS) assert.ok(decoder.decode(payload).ok);
      if (type === frames.HEADERS || type === frames.DATA) assert.not(ended.has(stream));
      if (type === frames.RST_STREAM || (flags & frames.END_STREAM) !== 0) ended.add(stream);
    }
    assert.equal(server.grpc.load(), { sessions: 0, calls: 0 });
    assert.equal(Object.values(server.grpc.memory()), [0, 0]);
  });
  await fc.assert(property, fuzzOptions(1500)).finally(() => server.close());
  assert.ok([frames.DATA, frames.RST_STREAM, frames.GOAWAY].every((type) => seen.has(type)));
});

test.run();
