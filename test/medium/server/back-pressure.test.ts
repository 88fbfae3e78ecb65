/** Clients that ask for much and read little, against a scripted store. */
import { once } from "node:events";
import { connect } from "node:http2";
import type { ClientHttp2Stream } from "node:http2";
import * as assert from "uvu/assert";
import {
  RawCASRequest,
  RawCASResponse,
  RawGetRequest,
  RawGetResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import {
  BatchCommandsRequest,
  type BatchCommandsResponse,
} from "../../../engine/protocol/gen/tikvpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { createGrpcClient, type StreamEvents } from "../../../runtime/grpc/client.ts";
import { FrameWriter } from "../../../runtime/grpc/frame-writer.ts";
import { MessageReader } from "../../../runtime/grpc/frame.ts";
import type { Method } from "../../../runtime/grpc/method.ts";
import { choosing } from "../../../runtime/grpc/server-call.ts";
import { createGrpcServer } from "../../../runtime/grpc/server.ts";
import { CONNECTION_UNSENT_BYTES } from "../../../runtime/http2/outbox.ts";
import { formatAddress } from "../../../runtime/network/address.ts";
import { listen } from "../../../runtime/network/demux.ts";
import { MAX_WAITING } from "../../../engine/service/admission/queue.ts";
import { createBatchHandler } from "../../../server/service/batch-commands.ts";
import { createServiceHandler } from "../../../server/service/handler.ts";
import { Requests } from "../../../server/service/requests.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";

const test = suite("runtime/back-pressure");
const { RawGet, RawCompareAndSwap, BatchCommands } = TIKV_SERVICE.methods;
const MIB = 1 << 20;
const VALUE = new Uint8Array(MIB);
const GET = RawGetRequest.make();

interface Fixture {
  readonly address: string;
  readonly seen: { asked: number; peakBytes: number };
  readonly unsent: () => number;
  /** Sends a request on a connection that has no window for replies until `read`. */
  readonly send: <T>(method: Method<T>, request: T) => ClientHttp2Stream;
  readonly read: () => void;
}

async function withStore(
  body: (fixture: Fixture) => Promise<void>,
  maxUnsentBytes = 64 * MIB,
): Promise<void> {
  const seen = { asked: 0, peakBytes: 0 };
  const unsent = (): number => grpc.memory()["unsent-replies"];
  const requests: Requests = new Requests({
    request(ticket, method) {
      seen.asked += 1;
      const reply =
        method === "RawGet"
          ? RawGetResponse.make({ value: VALUE })
          : RawCASResponse.make({ previousValue: VALUE });
      setImmediate(() => {
        requests.answer(ticket, reply);
        seen.peakBytes = Math.max(seen.peakBytes, unsent());
      });
    },
    cancelled: () => undefined,
  });
  const [unary, batch] = [createServiceHandler(requests), createBatchHandler(requests, () => {})];
  const handler = choosing(({ method }) => (method.clientStreaming ? batch : unary));
  const services = [{ service: TIKV_SERVICE, handler }];
  const grpc = createGrpcServer({ services, maxMessageBytes: MIB, maxUnsentBytes });
  const listening = await listen({ host: "127.0.0.1", port: 0 }, { http2: (s) => grpc.accept(s) });
  assert.ok(listening.ok);
  const address = formatAddress(listening.listener.address);
  const session = connect(`http://${address}`, {
    settings: { initialWindowSize: 0 },
    maxSessionMemory: 256,
  });
  await once(session, "remoteSettings");
  const writer = new FrameWriter();
  const send: Fixture["send"] = (method, request) =>
    session
      .request({ ":method": "POST", ":path": method.path, "content-type": "application/grpc" })
      .on("error", () => undefined)
      .end(writer.frame(method.request, request));
  try {
    await body({
      address,
      seen,
      unsent,
      send,
      read: () => session.settings({ initialWindowSize: MIB }),
    });
    session.destroy();
    await eventually("all is released", () => unsent() === 0 && requests.size === 0);
  } finally {
    session.destroy();
    listening.listener.stop();
    await grpc.close(0);
  }
}

function batchOf(count: number): BatchCommandsRequest {
  const requestIds = Array.from({ length: count }, (_, i) => i);
  const requests = requestIds.map(() => ({ cmd: { case: "rawGet", value: GET } as const }));
  return BatchCommandsRequest.make({ requests, requestIds });
}

for (const shape of ["unary calls", "one batch"]) {
  test(`1,500 unread gets of 1 MiB as ${shape} stay within the limit, and others are served`, () =>
    withStore(async ({ address, seen, unsent, send }) => {
      if (shape === "one batch") send(BatchCommands, batchOf(1500));
      else for (let i = 0; i < 1500; i++) send(RawGet, GET);
      await eventually("the limit is reached", () => unsent() >= CONNECTION_UNSENT_BYTES);
      const other = createGrpcClient(address);
      const result = await other.unary(RawGet, GET);
      other.close();
      assert.is(result.ok && result.response.value.length, MIB);
      assert.ok(seen.peakBytes < CONNECTION_UNSENT_BYTES + 2 * MIB, `${seen.peakBytes} bytes`);
      assert.ok(seen.asked < 50, `${seen.asked} reads ran`);
    }));
}

test("within the server's budget, a client that reads late gets each reply once", () =>
  withStore(async ({ seen, unsent, send, read }) => {
    const stream = send(BatchCommands, batchOf(40));
    await eventually("the budget is reached", () => unsent() >= 2 * MIB);
    read();
    const reader = new MessageReader(2 * MIB);
    reader.push(Buffer.concat((await stream.toArray()) as Buffer[]));
    const ids: number[] = [];
    for (let next = reader.next(); next.type === "message"; next = reader.next()) {
      const decoded = BatchCommands.response.decode(next.bytes);
      assert.ok(decoded.ok && next.bytes.length > MIB);
      ids.push(...decoded.value.requestIds);
    }
    assert.equal(
      ids.sort((a, b) => a - b),
      batchOf(40).requestIds,
    );
    assert.ok(seen.peakBytes < 4 * MIB, `${seen.peakBytes} bytes`);
  }, 2 * MIB));

test("a write with a large reply waits for room, and never runs twice", () =>
  withStore(async ({ seen, unsent, send, read }) => {
    const streams = Array.from({ length: 40 }, () => send(RawCompareAndSwap, RawCASRequest.make()));
    await eventually("the limit is reached", () => unsent() >= CONNECTION_UNSENT_BYTES);
    assert.ok(seen.asked < 40);
    read();
    await Promise.all(streams.map((stream) => once(stream.resume(), "end")));
    assert.is(seen.asked, 40);
  }));

test("requests beyond the queue's bound get ServerIsBusy", () =>
  withStore(async ({ address }) => {
    const client = createGrpcClient(address);
    let answers = 0;
    const isBusy = await new Promise<boolean>((resolve) => {
      const events: StreamEvents<BatchCommandsResponse> = {
        message: ({ responses }) => {
          const errors = responses.map(
            ({ cmd }) => cmd?.case === "rawGet" && cmd.value.regionError,
          );
          if (errors.some((error) => error && error.serverIsBusy !== undefined)) resolve(true);
          else if (++answers > 1024) resolve(false);
        },
        ended: () => resolve(false),
      };
      // The window of one stream would stop the client first.
      for (let sent = 0; sent < MAX_WAITING + 4096; sent += 1024)
        client.stream(BatchCommands, events).send(batchOf(1024));
    });
    client.close();
    assert.ok(isBusy);
  }));

test.run();
