/**
 * Timestamps that many share one question for, against a stream that the test holds in its hands.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Timestamp, TsoRequest, TsoResponse } from "../../../engine/protocol/gen/pdpb.ts";
import { TimestampStream } from "../../../client/node/timestamps.ts";
import type { GrpcClient, StreamEvents } from "../../../runtime/grpc/client.ts";
import * as status from "../../../runtime/grpc/status.ts";
import { suite } from "../../harness.ts";
import { CallTimers } from "../../../client/node/call-timers.ts";
import { MonotonicClock } from "../../../client/node/clock.ts";

const test = suite("client timestamps");

/** A member of the placement driver that answers when it is told to. */
class Member {
  readonly counts: number[] = [];
  readonly streams: StreamEvents<TsoResponse>[] = [];
  readonly timestamps: TimestampStream = new TimestampStream(
    this.#client(),
    new CallTimers(),
    setImmediate,
  );

  /** The logical component of a timestamp, or the status instead of one. */
  async ask(timeoutMs = 10_000, signal?: AbortSignal): Promise<number> {
    const result = await this.timestamps.ask(TsoRequest.make(), { timeoutMs, signal });
    return result.ok ? (result.reply.timestamp?.logical ?? Number.NaN) : -result.code;
  }

  /** The greatest of those that the last question asked for is `logical`. */
  answer(logical: number): void {
    const timestamp = Timestamp.make({ physical: 1, logical });
    this.streams.at(-1)?.message(TsoResponse.make({ timestamp, count: this.counts.at(-1) ?? 0 }));
  }

  #client(): GrpcClient {
    const { counts, streams } = this;
    return {
      isConnected: () => true,
      connect: () => Promise.resolve(undefined),
      unary: () => Promise.reject(new Error("nothing is asked alone")),
      stream: (_, events) => {
        streams.push(events as unknown as StreamEvents<TsoResponse>);
        return {
          send: (message) => void counts.push((message as TsoRequest).count),
          halfClose: () => undefined,
          cancel: () => undefined,
        };
      },
      close: () => undefined,
    };
  }
}

test("the requests of one turn share a call, and those during a call share the next", async () => {
  const member = new Member();
  const first = [member.ask(), member.ask()];
  await nextTurn();
  const others = [member.ask(), member.ask(), member.ask()];
  member.answer(10);
  assert.equal(await Promise.all(first), [9, 10]);
  await nextTurn();
  member.answer(20);
  assert.equal(await Promise.all(others), [18, 19, 20]);
  assert.equal(member.counts, [2, 3]);
  member.timestamps.close();
});

test("a timeout or abort ends only that caller's request", async () => {
  const member = new Member();
  const controller = new AbortController();
  const patient = member.ask();
  await nextTurn();
  const late = member.ask(5);
  const stopped = member.ask(10_000, controller.signal);
  const behind = member.ask();
  controller.abort();
  assert.is(await stopped, -status.CANCELLED);
  assert.is(await late, -status.DEADLINE_EXCEEDED);
  member.answer(1);
  assert.is(await patient, 1);
  await nextTurn();
  member.answer(4);
  assert.is(await behind, 4);
  assert.is(member.streams.length, 1);
  member.timestamps.close();
});

test("the end of a stream ends its pending requests, and the next request opens another", async () => {
  const member = new Member();
  const lost = [member.ask()];
  await nextTurn();
  lost.push(member.ask());
  member.streams[0]?.ended({ code: status.UNAVAILABLE, message: "gone" });
  assert.equal(await Promise.all(lost), [-status.UNAVAILABLE, -status.UNAVAILABLE]);
  const next = member.ask();
  await nextTurn();
  // The stream before says nothing any more that counts.
  member.streams[0]?.ended({ code: status.OK, message: "" });
  member.answer(7);
  assert.is(await next, 7);
  member.timestamps.close();
});

test("a pause that is longer than Node's longest timer does not end at once", async () => {
  const clock = new MonotonicClock();
  const long = clock.sleep(2 ** 40, undefined).then(() => "long");
  const short = clock.sleep(5, undefined).then(() => "short");
  assert.is(await Promise.race([long, short]), "short");
  clock.close();
});

test.run();
