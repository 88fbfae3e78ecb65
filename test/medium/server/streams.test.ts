/** Flow control and cancellation between HTTP/2 and a machine, which the test plays. */
import { once } from "node:events";
import { type ClientHttp2Stream, connect, constants } from "node:http2";
import { type AddressInfo, createServer } from "node:net";
import * as assert from "uvu/assert";
import { Ticket } from "../../../engine/base/ids.ts";
import { readStream, sendStream } from "../../../engine/protocol/stream.ts";
import { createGrpcServer } from "../../../runtime/grpc/server.ts";
import { Streams } from "../../../server/service/streams.ts";
import { suite } from "../../harness.ts";
import { ECHO_SERVICE } from "../../rig/runtime/echo-service.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { REQUEST } from "../../rig/runtime/raw-http2.ts";

const test = suite("runtime/streams");
const ticket = Ticket(1);
const MESSAGE = Buffer.concat([Buffer.from([0, 0, 4, 0, 0]), Buffer.alloc(256 << 10, "x")]);

interface Fixture {
  readonly streams: Streams<unknown>;
  readonly events: string[];
  readonly request: ClientHttp2Stream;
  /** Enough round trips to transfer all data, if windows allowed it. */
  readonly settle: () => Promise<void>;
}

async function withStream(body: (fixture: Fixture) => Promise<void>): Promise<void> {
  const events: string[] = [];
  const streams = new Streams<unknown>(({ event }) => void events.push(event));
  const services = [{ service: ECHO_SERVICE, handler: streams }];
  const grpc = createGrpcServer({ services, maxMessageBytes: 1 << 20 });
  const server = createServer({ noDelay: true }, (socket) => grpc.accept(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const request = session.request({ ...REQUEST, ":path": ECHO_SERVICE.methods.Chat.path });
  const settle = async (): Promise<void> => {
    for (let i = 0; i < 50; i++) await new Promise((done) => void session.ping(done));
  };
  try {
    request.write(MESSAGE);
    await eventually("the stream opens", () => events.length > 0);
    await body({ streams, events, request, settle });
  } finally {
    session.destroy();
    server.close();
    await grpc.close(0);
  }
}

test("a client cannot send beyond its window while the machine does not read", () =>
  withStream(async ({ streams, events, request, settle }) => {
    for (let i = 0; i < 12; i++) request.write(MESSAGE);
    request.end();
    await settle();
    assert.equal(events, ["opened"]);
    assert.ok(request.writableLength > 1 << 20);
    for (let count = 2; count <= 14; count++) {
      streams.perform(readStream(ticket));
      await eventually("the next event", () => events.length === count);
    }
    assert.equal(events.slice(-2), ["message", "half_closed"]);
  }));

test("a stream is writable only when the client reads, and reports its cancellation", () =>
  withStream(async ({ streams, events, request, settle }) => {
    streams.perform(sendStream(ticket, { response: "x".repeat(512 << 10) }));
    await settle();
    assert.equal(events, ["opened"]);
    request.resume();
    await eventually("the stream is writable", () => events.includes("writable"));
    request.close(constants.NGHTTP2_CANCEL);
    await eventually("the stream is cancelled", () => events.includes("cancelled"));
  }));

test.run();
