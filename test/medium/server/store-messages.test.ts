import * as assert from "uvu/assert";
import { hex } from "../../../engine/base/bytes.ts";
import { joined } from "../../../engine/storage/backup-file/format.ts";
import type { StoreMessage } from "../../../engine/store/index.ts";
import { StoreMessages } from "../../../server/peers/store-messages.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/store messages");

const envelope = (region: number, message: object, startKey = "", endKey = "") =>
  ({
    type: "raft",
    region,
    from: 2,
    to: 3,
    confVer: 4,
    version: 5,
    startKey,
    endKey,
    message,
  }) as StoreMessage;
const append = (region: number, data = Uint8Array.of(0xab)) =>
  envelope(
    region,
    {
      type: "append_request",
      term: 6,
      previousIndex: 7,
      previousTerm: 5,
      entries: [{ index: 8, term: 6, type: "normal", data }],
      commit: 7,
      sentAt: 1.5,
    },
    "a",
    "\xff",
  );
const accept = (region: number) =>
  envelope(region, {
    type: "append_response",
    term: 6,
    index: 300,
    rejected: false,
    hintIndex: 0,
    hintTerm: 0,
    sentAt: 1.5,
  });

async function framesOf(sent: readonly (readonly [number, StoreMessage])[]) {
  const frames: { to: number; bytes: Uint8Array; messages: unknown }[] = [];
  const codec: StoreMessages = new StoreMessages((to, view) => {
    const bytes = joined(view).slice();
    const decoded = codec.decode(bytes);
    frames.push({ to, bytes, messages: decoded.ok ? decoded.value : decoded.reason });
  });
  for (const [to, message] of sent) codec.send(to, message);
  await Promise.resolve();
  return frames;
}

test("the appends and acknowledgements of a step are one message for each store", async () => {
  const frames = await framesOf([
    [1, append(10)],
    [2, append(10)],
    [1, accept(11)],
  ]);
  assert.equal(
    frames.map(({ to, messages }) => [to, messages]),
    [
      [1, [append(10), accept(11)]],
      [2, [append(10)]],
    ],
  );
  assert.is(
    hex(frames[0]!.bytes),
    "01" +
      "000a0203040506000000000000f83f016101ff07050701060001ab" +
      "010b0203040506000000000000f83fac02",
  );
});

test("large entries arrive whole among small ones", async () => {
  const sent = [40_000, 3, 50_000, 60_000].map((size, i) =>
    append(10 + i, new Uint8Array(size).fill(1 + i)),
  );
  const frames = await framesOf(sent.map((message) => [1, message] as const));
  assert.equal(
    frames.flatMap(({ messages }) => messages),
    sent,
  );
});

test("other messages keep their place among the appends", async () => {
  const other: StoreMessage = { type: "disk_full" };
  const frames = await framesOf([
    [1, append(10)],
    [1, other],
    [1, append(11)],
  ]);
  assert.equal(
    frames.map(({ messages }) => messages),
    [[append(10)], [other], [append(11)]],
  );
});

test("a batch is bounded in bytes", async () => {
  const large = new Uint8Array(200 << 10);
  assert.is((await framesOf([10, 11, 12].map((region) => [1, append(region, large)]))).length, 2);
});

test.run();
