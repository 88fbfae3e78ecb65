/** The gRPC client against an independent server, grpc-js, and against a server that goes away. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import http2 from "node:http2";
import { syncBuiltinESMExports } from "node:module";
import { connect, type Socket } from "node:net";
import * as grpc from "@grpc/grpc-js";
import * as assert from "uvu/assert";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import type { Status } from "../../../runtime/grpc/status.ts";
import { NO_ADDRESS } from "../../../runtime/network/address.ts";
import { suite } from "../../harness.ts";
import { ECHO_SERVICE, startEchoServer } from "../../rig/runtime/echo-service.ts";

const test = suite("runtime/grpc client");
const { Unary, Chat } = ECHO_SERVICE.methods;

const codec = {
  requestSerialize: (text: string): Buffer => Buffer.from(text),
  requestDeserialize: (bytes: Buffer): string => bytes.toString(),
  responseSerialize: (text: string): Buffer => Buffer.from(text),
  responseDeserialize: (bytes: Buffer): string => bytes.toString(),
};

/** A server of grpc-js that answers like the echo service where the tests ask. */
async function startOtherServer(): Promise<{ address: string; close: () => void }> {
  const server = new grpc.Server();
  server.addService(
    {
      unary: { path: Unary.path, requestStream: false, responseStream: false, ...codec },
      chat: { path: Chat.path, requestStream: true, responseStream: true, ...codec },
    },
    {
      unary(call: grpc.ServerUnaryCall<string, string>, answer: grpc.sendUnaryData<string>) {
        if (call.request === "never") return;
        if (call.request === "fail")
          answer({ code: grpc.status.FAILED_PRECONDITION, details: "Zürich 100%" });
        else answer(null, call.request.toUpperCase());
      },
      chat(call: grpc.ServerDuplexStream<string, string>) {
        call.on("data", (text: string) => call.write(text.toUpperCase()));
        call.on("end", () => call.end());
      },
    },
  );
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", grpc.ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return { address: `127.0.0.1:${port}`, close: () => server.forceShutdown() };
}

test("a unary call returns the answer, or the status with its text", async () => {
  const server = await startOtherServer();
  const client = createGrpcClient(server.address);
  assert.equal(await client.unary(Unary, "hello"), { ok: true, response: "HELLO" });
  assert.equal(await client.unary(Unary, "fail"), { ok: false, code: 9, message: "Zürich 100%" });
  client.close();
  server.close();
});

test("a connection is replaced before its stream ids run out, and its streams go on", async () => {
  const server = await startOtherServer();
  const { connect: original } = http2;
  const sessions: http2.ClientHttp2Session[] = [];
  http2.connect = ((...given: Parameters<typeof original>) => {
    sessions.push(original(...given));
    return sessions.at(-1);
  }) as typeof original;
  syncBuiltinESMExports();
  const client = createGrpcClient(server.address);
  try {
    const heard: string[] = [];
    let ended: (end: Status) => void = () => undefined;
    const end = new Promise<Status>((resolve) => (ended = resolve));
    const chat = client.stream(Chat, { message: (text) => void heard.push(text), ended });
    await client.unary(Unary, "first");
    (sessions[0] as unknown as { setNextStreamID(id: number): void }).setNextStreamID(2 ** 31 - 9);
    const answers = await Promise.all(Array.from({ length: 20 }, () => client.unary(Unary, "a")));
    for (const answer of answers) assert.equal(answer, { ok: true, response: "A" });
    assert.is(sessions.length, 2);
    chat.send("late");
    chat.halfClose();
    assert.equal([(await end).code, heard], [0, ["LATE"]]);
  } finally {
    http2.connect = original;
    syncBuiltinESMExports();
    client.close();
    server.close();
  }
});

test("a connection may break in the moment it is made", async () => {
  const server = await startOtherServer();
  const client = createGrpcClient(server.address);
  // HTTP/2 tells of a connection a tick after it stands: this one is gone by then.
  const breakAtOnce = (told: unknown): void => {
    const { socket } = told as { readonly socket: Socket };
    socket.once("connect", () => process.nextTick(() => client.close()));
  };
  subscribe("net.client.socket", breakAtOnce);
  const outcome = await client.unary(Unary, "hello");
  unsubscribe("net.client.socket", breakAtOnce);
  assert.not(outcome.ok);
  assert.equal(await client.unary(Unary, "again"), { ok: true, response: "AGAIN" });
  client.close();
  server.close();
});

test("a call to what is no address, or with what is no certificate, ends with a status", async () => {
  const messages: string[] = [];
  for (const client of [
    createGrpcClient("192.168.1.300:2379"),
    createGrpcClient("127.0.0.1:2379", { ca: "no certificate", cert: "none" }),
    createGrpcClient(NO_ADDRESS),
  ]) {
    const outcome = await client.unary(Unary, "hello");
    assert.is(outcome.ok ? 0 : outcome.code, grpc.status.UNAVAILABLE);
    messages.push(outcome.ok ? "" : outcome.message);
  }
  assert.is(messages[0], "192.168.1.300:2379 is not a valid address");
  assert.match(messages[1] ?? "", /PEM/);
  assert.match(messages[2] ?? "", /only run embedded so far: start tikv-server/);
});

test("a socket that is destroyed before HTTP/2 takes it fails the call as unsent", async () => {
  const server = await startOtherServer();
  const dial = (): Socket => connect(Number(server.address.split(":")[1]), "127.0.0.1");
  const broken = new Error("the write failed");
  const atOnce = (): Socket => dial().destroy(broken);
  const atConnect = (): Socket => {
    const socket = dial();
    return socket.once("connect", () => socket.destroy(broken));
  };
  for (const failing of [atOnce, atConnect]) {
    const dials = [failing, dial];
    const client = createGrpcClient("owner", undefined, () => dials.shift()!());
    const outcome = await client.unary(Unary, "hello");
    assert.equal(outcome.ok || [outcome.code, outcome.isUnsent], [grpc.status.UNAVAILABLE, true]);
    assert.ok((await client.unary(Unary, "hello")).ok);
    client.close();
  }
  server.close();
});

test("a call without an answer ends at its deadline", async () => {
  const server = await startOtherServer();
  const client = createGrpcClient(server.address);
  const outcome = await client.unary(Unary, "never", { timeoutMs: 30 });
  assert.is(outcome.ok ? 0 : outcome.code, grpc.status.DEADLINE_EXCEEDED);
  client.close();
  server.close();
});

test("a stream delivers its answers in order and then one status", async () => {
  const server = await startOtherServer();
  const client = createGrpcClient(server.address);
  const answers: string[] = [];
  const end = await new Promise<Status>((resolve) => {
    const stream = client.stream(Chat, { message: (text) => answers.push(text), ended: resolve });
    stream.send("one");
    stream.send("two");
    setImmediate(() => {
      stream.send("three");
      stream.halfClose();
    });
  });
  assert.equal(answers, ["ONE", "TWO", "THREE"]);
  assert.is(end.code, 0);
  client.close();
  server.close();
});

test("a server that cannot be reached is UNAVAILABLE, and the client connects once it is there", async () => {
  const first = await startEchoServer();
  const { address } = first;
  await first.close();
  const client = createGrpcClient(address);
  const outcome = await client.unary(Unary, "x", { timeoutMs: 1000 });
  assert.is(outcome.ok ? 0 : outcome.code, grpc.status.UNAVAILABLE);
  const second = await startEchoServer(1 << 20, Number(address.split(":")[1]));
  assert.equal(await client.unary(Unary, "x", { timeoutMs: 1000 }), { ok: true, response: "X" });
  client.close();
  await second.close();
});

test.run();
