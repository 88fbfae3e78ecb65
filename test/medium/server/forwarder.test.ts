/** A node through which clients reach another one, and the other one gone. */
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import * as assert from "uvu/assert";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import type { CallOptions, GrpcClient } from "../../../runtime/grpc/client.ts";
import type { Handler } from "../../../runtime/grpc/server-call.ts";
import { createGrpcServer } from "../../../runtime/grpc/server.ts";
import type { GrpcServer } from "../../../runtime/grpc/server.ts";
import * as status from "../../../runtime/grpc/status.ts";
import { createForwarder } from "../../../server/service/forwarder.ts";
import { suite } from "../../harness.ts";
import { ECHO_SERVICE, startEchoServer } from "../../rig/runtime/echo-service.ts";
import type { EchoServer } from "../../rig/runtime/echo-service.ts";

const test = suite("runtime/forwarder");
const { Unary, Collect, Repeat, Chat } = ECHO_SERVICE.methods;
const HEADER = "test-forwarded-host";

/** What the node in between answers to calls of its own. */
const near: Handler = { message: (call) => call.reply("near") };

/** `client` speaks to the node in between, which is `grpc`, and `far` is the other one. */
async function withNodes(
  body: (client: GrpcClient, far: EchoServer, grpc: GrpcServer) => Promise<void>,
): Promise<void> {
  const far = await startEchoServer();
  const forwarder = createForwarder(HEADER, undefined, { addresses: () => [far.address] });
  const grpc = createGrpcServer({
    services: [{ service: ECHO_SERVICE, handler: forwarder.before(near) }],
    maxMessageBytes: 1 << 20,
  });
  const server = createServer((socket) => grpc.accept(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const client = createGrpcClient(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  try {
    await body(client, far, grpc);
  } finally {
    client.close();
    server.close();
    await grpc.close(0);
    forwarder.close();
    await far.close();
  }
}

const to = (address: string): CallOptions => ({ metadata: { [HEADER]: address } });

/** Everything that a stream brings after `messages` were sent and the sending side has ended. */
function exchange(
  client: GrpcClient,
  method: typeof Chat,
  messages: readonly string[],
  address: string,
): Promise<{ readonly answers: string[]; readonly code: number }> {
  return new Promise((resolve) => {
    const answers: string[] = [];
    const stream = client.stream(
      method,
      {
        message: (answer) => void answers.push(answer),
        ended: ({ code }) => resolve({ answers, code }),
      },
      to(address),
    );
    for (const message of messages) stream.send(message);
    stream.halfClose();
  });
}

test("a call without the header is the node's own, one with it the other node's", () =>
  withNodes(async (client, far) => {
    assert.equal(await client.unary(Unary, "a"), { ok: true, response: "near" });
    assert.equal(await client.unary(Unary, "a", to("")), { ok: true, response: "near" });
    assert.equal(await client.unary(Unary, "a", to(far.address)), { ok: true, response: "A" });
    const url = `http://${far.address}`;
    assert.equal(await client.unary(Unary, "a", to(url)), { ok: true, response: "A" });
  }));

test("streams of every shape pass, and end as the other node ends them", () =>
  withNodes(async (client, { address }) => {
    const collected = await exchange(client, Collect, ["a", "b"], address);
    assert.equal(collected, { answers: ["a,b"], code: status.OK });
    const repeated = await exchange(client, Repeat, ["a"], address);
    assert.equal(repeated, { answers: ["a0", "a1", "a2"], code: status.OK });
    const chat = await exchange(client, Chat, ["a", "b", "fail:9:c"], address);
    assert.equal(chat, { answers: ["A", "B"], code: status.FAILED_PRECONDITION });
  }));

test("a call that is given up is given up at the other node", () =>
  withNodes(async (client, far) => {
    const result = await client.unary(Unary, "never", { ...to(far.address), timeoutMs: 50 });
    assert.is(result.ok ? 0 : result.code, status.DEADLINE_EXCEEDED);
    const deadline = Date.now() + 2000;
    while (!far.events.includes(`cancelled ${Unary.path}`)) {
      assert.ok(Date.now() < deadline, "the other node was not told");
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }));

test("a node that closes lets the other one answer what it was asked", () =>
  withNodes(async (client, { address }, grpc) => {
    const answers: string[] = [];
    let closed: Promise<void> | undefined;
    const code = await new Promise<number>((resolve) => {
      const stream = client.stream(
        Chat,
        {
          message: (answer) => {
            answers.push(answer);
            if (answer === "B") return;
            stream.send("b");
            // The server has "b" when it closes.
            setTimeout(() => (closed = grpc.close(10_000)), 50);
          },
          ended: (end) => resolve(end.code),
        },
        to(address),
      );
      stream.send("a");
    });
    await closed;
    assert.equal([answers, code], [["A", "B"], status.OK]);
  }));

test("an unreachable address and an invalid one are both reported", () =>
  withNodes(async (client, far) => {
    await far.close();
    const gone = await client.unary(Unary, "a", to(far.address));
    assert.is(gone.ok ? 0 : gone.code, status.UNAVAILABLE);
    for (const address of ["nowhere", "1.2.3.999:20160", "%:20160"]) {
      const none = await client.unary(Unary, "a", to(address));
      assert.is(none.ok ? 0 : none.code, status.INVALID_ARGUMENT);
    }
  }));

test("a server that is not a cluster member is never dialled", () =>
  withNodes(async (client) => {
    const outsider = await startEchoServer();
    const result = await client.unary(Unary, "a", to(outsider.address));
    const { sessions } = outsider.grpc.load();
    await outsider.close();
    assert.is(result.ok ? 0 : result.code, status.PERMISSION_DENIED);
    assert.is(sessions, 0);
  }));

test.run();
