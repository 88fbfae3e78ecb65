/** Commands that share a stream, whose server is the test. */
import { setImmediate as turn } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { WriteFence } from "../../../engine/protocol/gen/errorpb.ts";
import { type CommandPorts, CommandStream } from "../../../client/core/transport/command-stream.ts";
import {
  Context,
  RawGetRequest,
  RawGetResponse,
  RawPutRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { BatchCommandsResponse } from "../../../engine/protocol/gen/tikvpb.ts";
import type {
  BatchCommandsRequest,
  BatchCommandsRequest_Request,
} from "../../../engine/protocol/gen/tikvpb.ts";
import { batchResponseOf } from "../../../engine/protocol/services.ts";
import type { StreamEvents } from "../../../engine/service/rpc.ts";
import * as status from "../../../runtime/grpc/status.ts";
import { suite } from "../../harness.ts";
import { ManualTimers } from "../../../sim/parts/admission/timers.ts";

const test = suite("client/command-stream");

/** A connection whose streams do nothing but what the test says. */
class Line {
  readonly sent: BatchCommandsRequest[] = [];
  readonly streams: StreamEvents<BatchCommandsResponse>[] = [];
  readonly alone: string[] = [];
  readonly timers: ManualTimers = new ManualTimers();
  readonly commands: CommandStream = new CommandStream(this.#ports());

  get(value: number, signal?: Ending): Promise<number> {
    const request = RawGetRequest.make({ key: `key ${value}` as Key });
    return new Promise((resolve) =>
      this.commands.call({ method: "RawGet", request }, { timeoutMs: 1000, signal }, (answer) =>
        resolve(answer.ok ? (answer.reply.response as RawGetResponse).value[0]! : -answer.code),
      ),
    );
  }

  /** Answers these commands, each with the last byte of its key. */
  answer(ids: readonly number[], of: readonly number[]): void {
    const responses = of.map((value) =>
      batchResponseOf({
        method: "RawGet",
        response: RawGetResponse.make({ value: Uint8Array.of(value) }),
      }),
    );
    const requestIds = [...ids];
    this.streams.at(-1)?.message(BatchCommandsResponse.make({ responses, requestIds }));
  }

  #ports(): CommandPorts {
    const { sent, streams } = this;
    return {
      timers: this.timers,
      afterTurn: setImmediate,
      sendAlone: ({ method }) => this.alone.push(method),
      open: (events) => {
        streams.push(events);
        return {
          send: (message) => void sent.push(message),
          halfClose: () => undefined,
          cancel: () => undefined,
        };
      },
    };
  }
}

const keysOf = ({ requests }: { readonly requests: readonly BatchCommandsRequest_Request[] }) =>
  requests.map(({ cmd }) => (cmd?.case === "rawGet" ? cmd.value.key : "?"));

test("the calls of one turn share a message, and each response reaches its caller", async () => {
  const line = new Line();
  const answers = [line.get(1), line.get(2), line.get(3)];
  assert.is(line.sent.length, 0);
  await turn();
  assert.is(line.sent.length, 1);
  assert.equal(keysOf(line.sent[0]!), ["key 1", "key 2", "key 3"]);
  const [first, second, third] = line.sent[0]!.requestIds;
  line.answer([third!, first!], [3, 1]);
  line.answer([second!], [2]);
  assert.equal(await Promise.all(answers), [1, 2, 3]);
});

test("a message holds 128 commands at most", async () => {
  const line = new Line();
  for (let i = 0; i < 300; i++) void line.get(i % 100);
  await turn();
  assert.equal(
    line.sent.map(({ requests }) => requests.length),
    [128, 128, 44],
  );
  assert.is(line.streams.length, 1);
  line.commands.close();
});

test("commands of a stream that ends have no answer; those not sent yet go out on the next", async () => {
  const line = new Line();
  const lost = line.get(1);
  await turn();
  const next = line.get(2);
  line.streams[0]!.ended({ code: status.UNAVAILABLE, message: "gone" });
  assert.is(await lost, -status.UNAVAILABLE);
  await turn();
  assert.is(line.streams.length, 2);
  assert.equal(keysOf(line.sent[1]!), ["key 2"]);
  // The stream before says nothing any more that counts.
  line.streams[0]!.ended({ code: status.OK, message: "" });
  line.answer(line.sent[1]!.requestIds, [2]);
  assert.is(await next, 2);
});

test("a refused write is sent again alone, and of a reset stream only the reads are", async () => {
  const line = new Line();
  const failures: string[] = [];
  const put = { method: "RawPut", request: RawPutRequest.make() } as const;
  for (let i = 0; i < 2; i++)
    line.commands.call(put, { timeoutMs: 1000, signal: undefined }, (answer) =>
      failures.push(answer.ok ? "none" : answer.reason),
    );
  void line.get(1);
  await turn();
  line.streams[0]!.message(
    BatchCommandsResponse.make({ responses: [{ cmd: undefined }], requestIds: [1] }),
  );
  line.streams[0]!.ended({ code: status.INTERNAL, message: "reset" });
  assert.equal([line.alone, failures], [["RawPut", "RawGet"], ["lost"]]);
});

test("closing ends all pending calls and sends nothing more", async () => {
  const line = new Line();
  const under = line.get(1);
  await turn();
  const unsent = line.get(2);
  line.commands.close();
  assert.equal(await Promise.all([under, unsent]), [-status.CANCELLED, -status.CANCELLED]);
  await turn();
  assert.is(line.sent.length, 1);
});

const cancelledOf = ({ sent }: Line): number[] => sent.flatMap(({ cancelledIds }) => cancelledIds);

test("a signal or a timeout cancels a command that has no answer", async () => {
  const line = new Line();
  const signal = new Ending();
  const answers = [line.get(1, signal), line.get(2, signal), line.get(3)];
  await turn();
  line.answer([1], [1]);
  signal.abort();
  await turn();
  assert.equal(cancelledOf(line), [2]);
  line.timers.advance(1000);
  await turn();
  assert.equal(cancelledOf(line), [2, 3]);
  assert.equal(await Promise.all(answers), [1, -status.CANCELLED, -status.DEADLINE_EXCEEDED]);
});

test("a raw write is cancelled by its signal, and keeps its place after a timeout", async () => {
  const line = new Line();
  const request = RawPutRequest.make({ context: Context.make({ fence: WriteFence.make() }) });
  const signals = [new Ending(), new Ending()];
  for (const signal of signals)
    line.commands.call({ method: "RawPut", request }, { timeoutMs: 10, signal }, () => undefined);
  await turn();
  signals[1]!.abort();
  line.timers.advance(10);
  await turn();
  assert.equal(cancelledOf(line), [2]);
});

test("a cancellation opens no stream", async () => {
  const line = new Line();
  const signal = new Ending();
  void line.get(1, signal);
  await turn();
  signal.abort();
  line.streams[0]!.ended({ code: status.UNAVAILABLE, message: "gone" });
  await turn();
  assert.equal([line.streams.length, cancelledOf(line)], [1, []]);
});

test.run();
