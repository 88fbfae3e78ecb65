/** Slow and failed DNS lookups. `dns.lookup` is replaced, and answers when the test says so. */
import dns from "node:dns";
import { once } from "node:events";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer, isIP, type Socket } from "node:net";
import { mock } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { equal, is, match, ok } from "uvu/assert";
import { GetMembersRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { PD_METHODS } from "../../../engine/protocol/services.ts";
import { createGrpcClient, type GrpcClient } from "../../../runtime/grpc/client.ts";
import { UNIMPLEMENTED } from "../../../runtime/grpc/status.ts";
import { lookup } from "../../../runtime/network/lookup.ts";
import { createTransport } from "../../../server/peers/network.ts";
import { PREAMBLE_BYTES } from "../../../server/peers/preamble.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/lookup");

type Done = (error: Error | null, addresses?: readonly dns.LookupAddress[]) => void;

/** The lookups that have begun, in order. */
let lookups: Done[] = [];
const answer = (n: number, address = "127.0.0.1"): void =>
  lookups[n]!(null, [{ address, family: 4 }]);

/**
 * A socket of an earlier test may close late and clear its timer. Node's mock would then remove
 * whichever timer has that one's old position in its queue.
 */
function mockTimers(): void {
  mock.timers.enable({ apis: ["setTimeout"] });
  const { setTimeout: set, clearTimeout: clear } = globalThis;
  const own = new Set<NodeJS.Timeout>();
  Object.assign(globalThis, {
    setTimeout(...args: Parameters<typeof set>) {
      const timer = set(...args);
      own.add(timer);
      return timer;
    },
    clearTimeout(timer: NodeJS.Timeout) {
      if (own.has(timer)) clear(timer);
    },
  });
}

const withResolver = (body: () => Promise<void>) => async (): Promise<void> => {
  lookups = [];
  const original = dns.lookup;
  mock.method(dns, "lookup", (host: string, ...rest: unknown[]) => {
    // `listen` passes its IP address, for which no resolver is asked.
    if (isIP(host) === 0) lookups.push(rest.at(-1) as Done);
    else Reflect.apply(original, dns, [host, ...rest]);
  });
  mockTimers();
  try {
    await body();
  } finally {
    mock.timers.reset();
    mock.restoreAll();
  }
};

async function pass(ms: number): Promise<void> {
  await nextTurn();
  mock.timers.tick(ms);
  await nextTurn();
}

async function failureOf(client: GrpcClient, timeoutMs: number): Promise<string> {
  const result = await client.unary(PD_METHODS.GetMembers, GetMembersRequest.make(), { timeoutMs });
  return result.ok ? "" : `${result.code} ${result.message}`;
}

test(
  "a gRPC connection outlasts a lookup of 8 s, which the calls that time out name",
  withResolver(async () => {
    const server = createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
      stream.respond({ ":status": 200, "grpc-status": UNIMPLEMENTED }, { endStream: true });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const client = createGrpcClient(`pd.test:${(server.address() as AddressInfo).port}`);
    try {
      for (let second = 0; second < 8; second++) {
        const [failure] = await Promise.all([failureOf(client, 1000), pass(1000)]);
        match(failure, "deadline exceeded: the DNS lookup of pd.test has not ended");
      }
      const waiting = failureOf(client, 1000);
      answer(0);
      equal([await waiting, lookups.length], [`${UNIMPLEMENTED} `, 1]);
    } finally {
      client.close();
      server.close();
    }
  }),
);

test(
  "a failed lookup is named",
  withResolver(async () => {
    const client = createGrpcClient("gone.test:1");
    const failure = failureOf(client, 1000);
    lookups[0]!(new Error("getaddrinfo ENOTFOUND gone.test"));
    match(await failure, /the DNS lookup of gone.test failed after .* ENOTFOUND/);
    client.close();
  }),
);

test(
  "a message to a peer waits for a lookup of 5 s",
  withResolver(async () => {
    const server = createServer();
    await once(server.listen(0, "127.0.0.1"), "listening");
    const lost: number[] = [];
    const transport = createTransport({
      self: () => ({ kind: "store", cluster: 1n, id: 1 }),
      resolve: () =>
        Promise.resolve({ host: "store.test", port: (server.address() as AddressInfo).port }),
      received: () => true,
      unreachable: (id) => lost.push(id),
      tls: undefined,
      logger: { log: () => undefined } as never,
    });
    try {
      transport.send(2, Uint8Array.of(7));
      await pass(5000);
      equal(lost, []);
      answer(0);
      const [socket] = (await once(server, "connection")) as [Socket];
      const bytes: number[] = [];
      for await (const chunk of socket)
        if (bytes.push(...(chunk as Buffer)) > PREAMBLE_BYTES) break;
      is(bytes.at(-1), 7);
    } finally {
      transport.close();
      server.close();
    }
  }),
);

test(
  "connections share a lookup, and use the last result only while the next is slow",
  withResolver(async () => {
    const found: unknown[] = [];
    const ask = (): void =>
      lookup("moving.test", {}, (error, address) => found.push(error ? "failed" : address));
    ask();
    ask();
    answer(0, "127.0.0.1");
    await pass(0);
    ask();
    answer(1, "127.0.0.2");
    await pass(0);
    ask();
    await pass(1000);
    equal(found.splice(0), ["127.0.0.1", "127.0.0.1", "127.0.0.2", "127.0.0.2"]);
    lookups[2]!(new Error("getaddrinfo ENOTFOUND moving.test"));
    await pass(0);
    ask();
    await pass(1000);
    ok(found.length === 0, "a name that is gone has no last result");
    answer(3, "127.0.0.3");
    await pass(0);
    equal(found, ["127.0.0.3"]);
  }),
);

test.run();
