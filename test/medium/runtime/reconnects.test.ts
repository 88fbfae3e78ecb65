/** Which calls the gRPC client knows to be unsent, and how connections are replaced. */
import { type AddressInfo, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { storeNotMatch } from "../../../engine/region/errors.ts";
import { RawCASRequest, RawCASResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { GrpcTransport } from "../../../client/node/transport.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import { MIN_CONNECTION_MS } from "../../../runtime/grpc/connection-cache.ts";
import { choosing, type Handler, type ServerCall } from "../../../runtime/grpc/server-call.ts";
import { createGrpcServer, type GrpcServer } from "../../../runtime/grpc/server.ts";
import { createForwarder } from "../../../server/service/forwarder.ts";
import { suite } from "../../harness.ts";
import { ECHO_SERVICE, startEchoServer } from "../../rig/runtime/echo-service.ts";

const test = suite("runtime/reconnects");

const SWAP = { method: "RawCompareAndSwap", request: RawCASRequest.make() } as const;
const RIGHT: Handler = { message: (call) => call.reply(RawCASResponse.make({ succeed: true })) };
const OTHER: Handler = {
  message: (call) => call.reply(RawCASResponse.make({ regionError: storeNotMatch(1, 2) })),
};

const closers: (() => unknown)[] = [];

const testAndClose = (title: string, body: () => Promise<void>): void =>
  test(title, () =>
    body().finally(async () => {
      for (const close of closers.splice(0)) await close();
    }),
  );

function storeOf(handler: Handler): GrpcServer {
  const services = [{ service: TIKV_SERVICE, handler }];
  const grpc = createGrpcServer({ services, maxMessageBytes: 1 << 20 });
  closers.push(() => grpc.close(0));
  return grpc;
}

/** An address whose new connections go to `to`, and a client of it. */
async function listen(to: Pick<GrpcServer, "accept">) {
  const server = createServer((socket) => name.to.accept(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const transport = new GrpcTransport();
  closers.push(
    () => transport.close(),
    () => server.close(),
  );
  const swap = async (timeoutMs = 30_000, signal?: AbortSignal): Promise<string> => {
    const answer = await transport.tikv(address, SWAP, { timeoutMs, signal });
    if (!answer.ok) return answer.isUnsent ? "unsent" : answer.reason;
    return (answer.reply.response as RawCASResponse).succeed ? "swapped" : "rejected";
  };
  const name = { to, address, transport, swap };
  return name;
}

testAndClose(
  "a call is unsent if its connection ends before the handshake, but not afterwards",
  async () => {
    const name = await listen({ accept: (socket) => void socket.destroy() });
    assert.is(await name.swap(), "unsent");
    const crashing: GrpcServer = storeOf({ message: () => void crashing.close(0) });
    name.to = crashing;
    assert.is(await name.swap(), "lost");
  },
);

testAndClose("a call that ends during the handshake is never sent", async () => {
  let calls = 0;
  const store = storeOf(choosing(() => (++calls === 1 ? RIGHT : OTHER)));
  const sockets: Socket[] = [];
  const name = await listen({ accept: (socket) => void sockets.push(socket) });
  assert.is(await name.swap(20), "unsent");
  assert.is(await name.swap(30_000, AbortSignal.timeout(20)), "unsent");
  name.to = store;
  for (const socket of sockets) store.accept(socket);
  assert.is(await name.swap(), "swapped");
  assert.is(calls, 1);
});

testAndClose("a call that crosses the GOAWAY of a stopping server is unsent", async () => {
  const server = await startEchoServer();
  const client = createGrpcClient(server.address);
  assert.is(await client.connect(), undefined);
  const stopped = server.grpc.close(30_000);
  const result = await client.unary(ECHO_SERVICE.methods.Unary, "a");
  client.close();
  await stopped;
  await server.close();
  assert.ok(!result.ok && result.isUnsent);
  assert.equal(server.events, []);
});

testAndClose("a replaced connection answers its calls, and is then closed", async () => {
  const held: ServerCall[] = [];
  const old = storeOf({ message: (call) => void held.push(call) });
  const name = await listen(old);
  const first = name.swap();
  do await sleep(MIN_CONNECTION_MS + 5);
  while (held.length === 0);
  name.to = storeOf(RIGHT);
  name.transport.reconnect(name.address);
  assert.is(await name.swap(), "swapped");
  OTHER.message(held[0]!, undefined);
  assert.is(await first, "rejected");
  while (old.load().sessions > 0) await sleep(5);
});

for (const wrong of ["another store", "itself"])
  testAndClose(`a forwarder leaves a connection that has reached ${wrong}`, async () => {
    const target = await listen(storeOf(OTHER));
    const forwarder = createForwarder("host", undefined, { addresses: () => [target.address] });
    closers.push(() => forwarder.close());
    const near = await listen(storeOf(forwarder.to(target.address)));
    if (wrong === "itself") target.to = near.to;
    assert.is(await near.swap(), wrong === "itself" ? "lost" : "rejected");
    target.to = storeOf(RIGHT);
    await sleep(MIN_CONNECTION_MS + 5);
    assert.is(await near.swap(), "swapped");
  });

test.run();
