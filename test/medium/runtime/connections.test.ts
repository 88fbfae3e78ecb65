/** What limits and ends a connection, and certificates that change under a running listener. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import * as assert from "uvu/assert";
import { readSecurity } from "../../../server/config/security.ts";
import { targetOf } from "../../../runtime/grpc/client-session.ts";
import { createHttpServer } from "../../../runtime/http/server.ts";
import * as frames from "../../../runtime/http2/frames.ts";
import { ServerSession } from "../../../runtime/http2/session.ts";
import { watchCertificates } from "../../../runtime/network/certificate-reload.ts";
import { ConnectionLimit } from "../../../runtime/network/connection-limit.ts";
import { listen } from "../../../runtime/network/demux.ts";
import { connectTo } from "../../../runtime/network/tls.ts";
import { suite } from "../../harness.ts";
import { makeCertificates } from "../../rig/runtime/certificates.ts";
import { startEchoServer } from "../../rig/runtime/echo-service.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { headersFrame, RawConnection, REQUEST, SETTINGS } from "../../rig/runtime/raw-http2.ts";

const test = suite("runtime/connections");
const LOOPBACK = { host: "127.0.0.1", port: 0 };
const greet = (socket: Socket): void =>
  void socket
    .on("error", () => {})
    .resume()
    .write("hello");

test("clients get a share of the descriptors, and neither they nor silent ones keep peers out", async () => {
  const listening = await listen(
    LOOPBACK,
    { http2: greet, peer: greet },
    undefined,
    new ConnectionLimit(16),
  );
  assert.ok(listening.ok);
  const sockets: Socket[] = [];
  const open = (): Socket => {
    const socket = connect(listening.listener.address).on("error", () => {});
    sockets.push(socket.resume());
    return socket;
  };
  const isServed = (first: string): Promise<boolean> =>
    new Promise((resolve) => {
      open()
        .once("data", () => resolve(true))
        .once("close", () => resolve(false))
        .write(first);
    });
  try {
    for (let i = 0; i < 8; i++) assert.is(await isServed("PRI"), i < 6);
    const silent = Array.from({ length: 10 }, open);
    await eventually("the oldest are closed", () => silent.filter((s) => s.closed).length === 8);
    assert.ok(await isServed("RUTILE"));
    sockets[0]?.destroy();
    await eventually("a freed place is used again", () => isServed("PRI"));
  } finally {
    for (const socket of sockets) socket.destroy();
    listening.listener.stop();
  }
});

test("an HTTP request that is never completed gets 408", async () => {
  const http = createHttpServer(new Map(), { requestTimeoutMs: 50 });
  const listening = await listen(LOOPBACK, { http1: (socket) => http.accept(socket) });
  assert.ok(listening.ok);
  for (const start of [
    "GET / HTTP/1.1\r\n",
    "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 9\r\n\r\n{",
  ]) {
    const socket: Socket = connect(listening.listener.address);
    socket.write(start);
    assert.match((await socket.toArray()).join(""), "408 Request Timeout");
  }
  listening.listener.stop();
});

test("a client that lowers HEADER_TABLE_SIZE gets its reply", async () => {
  const server = await startEchoServer();
  for (const headerTableSize of [0, 1024]) {
    const session = connectHttp2(`http://${server.address}`, { settings: { headerTableSize } });
    const reply = await session.request(REQUEST).end("\0\0\0\0\x01a").toArray();
    session.destroy();
    assert.is(reply.join(""), "\0\0\0\0\x01A");
  }
  await server.close();
});

/** A session on an in-memory socket that answers each stream with 9 MiB. */
function scriptedSession(limitBytes: number): {
  readonly causes: unknown[];
  readonly feed: (...pieces: Buffer[]) => void;
  /** Lets time pass, and returns the types of the frames that were sent. */
  readonly pass: (seconds: number) => number[];
} {
  const types: number[] = [];
  const causes: unknown[] = [];
  const reader = new frames.FrameReader();
  const socket = new Duplex({
    read: () => undefined,
    write(chunk: Buffer, _, done) {
      reader.push(chunk);
      for (let f = reader.next(); typeof f === "object"; f = reader.next()) types.push(f.type);
      done();
    },
  });
  const session = new ServerSession(socket as Socket, {
    opened: (stream) => stream.write(Buffer.alloc(9 << 20)),
    closed: (cause) => void causes.push(cause),
    streamWindowBytes: 1000,
    sessionWindowBytes: 1 << 20,
    maxStreams: 10,
    maxHeaderBytes: 1000,
    budget: { limitBytes, usedBytes: 0 },
  });
  const feed = (...pieces: Buffer[]): void => void socket.emit("data", Buffer.concat(pieces));
  const pass = (seconds: number): number[] => {
    for (let i = 0; i < seconds; i++) session.tick();
    session.outbox.flush();
    return types.splice(0);
  };
  feed(frames.PREFACE, SETTINGS);
  pass(0);
  return { causes, feed, pass };
}

test("an idle client is pinged, and is closed only if it does not answer", () => {
  const { causes, feed, pass } = scriptedSession(64 << 20);
  assert.equal([pass(9), pass(1)], [[], [frames.PING]]);
  feed(frames.frameOf(frames.PING, frames.ACK, 0, Buffer.alloc(8)));
  assert.equal([pass(29), pass(1)], [[frames.PING], [frames.GOAWAY]]);
  assert.equal(causes, ["keepalive ping timed out"]);
});

test("a client that does not read gets no window, and is closed only if the budget is used up", () => {
  for (const limitBytes of [64 << 20, 1 << 20]) {
    const { causes, feed, pass } = scriptedSession(limitBytes);
    feed(headersFrame(1), frames.frameOf(frames.DATA, 0, 1, Buffer.alloc(1000)));
    assert.not(pass(6).includes(frames.WINDOW_UPDATE));
    assert.match(causes.join(), limitBytes > 9 << 20 ? /^$/ : /reply bytes unread/);
  }
});

test("replaced certificates serve new connections; a half-replaced set is not used", async () => {
  const [files, next] = [await makeCertificates(), await makeCertificates()];
  const security = readSecurity({ ...files, allowedNames: [] }, "ca-path");
  assert.ok(security.ok && security.tls !== undefined);
  const { tls } = security;
  const levels: string[] = [];
  const stop = watchCertificates(tls, { log: (level) => void levels.push(level), close() {} }, 5);
  const listening = await listen(LOOPBACK, { peer: greet }, tls);
  assert.ok(listening.ok);
  const served = async (): Promise<string> => {
    const { socket } = connectTo(listening.listener.address, tls);
    socket.write("RUTILE");
    await once(socket, "data");
    const { fingerprint } = (socket as TLSSocket).getPeerCertificate();
    socket.destroy();
    return fingerprint;
  };
  try {
    const before = await served();
    copyFileSync(next.cert, files.cert);
    await eventually("a warning", () => levels.includes("warn"));
    assert.is(await served(), before);
    copyFileSync(next.key, files.key);
    copyFileSync(next.ca, files.ca);
    await eventually("the reload", () => levels.includes("info"));
    assert.is.not(await served(), before);
    assert.is(await served(), new X509Certificate(tls.cert).fingerprint);
  } finally {
    stop();
    listening.listener.stop();
    files.remove();
    next.remove();
  }
});

test("an address with its scheme's default port keeps that port", () => {
  const urls = ["https://pd:443", "http://pd:80", "https://pd:80"];
  assert.equal(
    urls.map((url) => targetOf(new URL(url)).port),
    [443, 80, 80],
  );
});

test("a message beyond the window gets the rest of it only within the server's budget", async () => {
  // The budget is 96 MiB, and half of it is for such messages.
  const server = await startEchoServer(16 << 20);
  const connection = new RawConnection(server.address);
  const piece = Buffer.alloc(frames.DEFAULT_MAX_PAYLOAD);
  piece.writeUInt32BE((16 << 20) - 5, 1);
  const granted = (id: number) =>
    connection.until(({ type, stream }) => type === frames.WINDOW_UPDATE && stream === id);
  const begin = (id: number) =>
    connection.send(headersFrame(id), frames.frameOf(frames.DATA, 0, id, piece));
  connection.open();
  // The windows of 240 further streams fill their share of the budget.
  for (let id = 1; id <= 487; id += 2) begin(id);
  assert.is((await granted(5)).payload.readUInt32BE(0), (16 << 20) - 65_535);
  assert.is((await connection.answer(487)).status, "14");
  assert.is(server.grpc.memory().requests, (48 << 20) + 240 * 65_535);
  connection.send(frames.frameOf(frames.RST_STREAM, 0, 1, frames.words(frames.NO_ERROR)));
  await granted(7);
  connection.close();
  await server.close();
  await eventually("all bytes are free", async () => server.grpc.memory().requests === 0);
});

test.run();
