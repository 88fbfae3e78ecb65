/**
 * The law of the budget: whatever senders do, the bytes that they can have brought into the server
 * stay within it, each message that begins is granted or refused in a bounded time, and all bytes
 * come back.
 */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { Hold } from "../../../engine/service/ports.ts";
import { RequestMemory, type Sender } from "../../../runtime/grpc/request-memory.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/request-memory");

const [KIB, MIB] = [1 << 10, 1 << 20];
const LIMIT = 64 * MIB;
const WINDOW = 64 * KIB;
/** Ten seconds. */
const MAX_WAIT_TICKS = 21;

/** A client that sends one message as fast as it may, or stalls. */
class Client implements Sender {
  readonly length: number;
  readonly isStream: boolean;
  readonly isHeldBack = false;
  receivedBytes = 5;
  state: "waiting" | "sending" | "kept" | "busy" | "stalled" | "gone";
  hold: Hold | undefined;
  waitedTicks = 0;

  constructor(memory: RequestMemory, length: number, isStream = false) {
    this.length = length;
    this.isStream = isStream;
    this.state = length <= WINDOW ? "sending" : "waiting";
    memory.begin(this, length, WINDOW, false);
  }

  /** The most that the server can have received. */
  get bytes(): number {
    if (this.state === "waiting") return WINDOW;
    return this.state === "sending" || this.state === "kept" ? this.length : 0;
  }

  granted(): void {
    assert.is(this.state, "waiting");
    this.state = "sending";
  }

  refused(cause: "busy" | "stalled"): void {
    this.state = cause;
  }

  /** A store refuses the writes of a message that arrives while memory is short. */
  complete(memory: RequestMemory): void {
    if (this.state !== "sending") return;
    memory.end(this);
    this.hold = memory.holdOf(this.length);
    this.hold.keep();
    this.state = "kept";
    if (memory.lacksRoomFor(this.hold)) this.leave(memory);
  }

  leave(memory: RequestMemory): void {
    if (this.state === "kept") this.hold!.release();
    else memory.end(this);
    this.state = "gone";
  }
}

const anyStep = fc.oneof(
  fc.record({
    type: fc.constant("begin" as const),
    length: fc.constantFrom(100, 60 * KIB, 200 * KIB, MIB, 4 * MIB, 24 * MIB),
    count: fc.constantFrom(1, 5, 300),
    isStream: fc.boolean(),
  }),
  fc.record({
    type: fc.constantFrom("complete" as const, "leave" as const, "tick" as const),
    count: fc.integer({ min: 1, max: 25 }),
  }),
);

test("requests stay within the budget, wait for a bounded time, and give all bytes back", async () => {
  const law = fc.asyncProperty(fc.array(anyStep, { maxLength: 30 }), async (steps) => {
    const memory = new RequestMemory(LIMIT);
    const clients: Client[] = [];
    for (const step of steps) {
      for (let i = 0; i < (step.type === "begin" || step.type === "tick" ? step.count : 1); i++) {
        const some = (_: Client, index: number): boolean => index % step.count === 0;
        if (step.type === "begin") clients.push(new Client(memory, step.length, step.isStream));
        else if (step.type !== "tick")
          for (const one of clients.filter(some)) one[step.type](memory);
        else {
          memory.tick();
          for (const one of clients)
            if (one.state === "waiting") assert.ok(++one.waitedTicks <= MAX_WAIT_TICKS);
        }
      }
      await Promise.resolve();
      const bytes = clients.reduce((sum, one) => sum + one.bytes, 0);
      assert.is(memory.usedBytes, bytes);
      assert.ok(bytes <= LIMIT, `${bytes} bytes`);
    }
    for (const one of clients) one.leave(memory);
    assert.is(memory.usedBytes, 0);
  });
  await fc.assert(law, { numRuns: 200 });
});

function filled(memory: RequestMemory): Client[] {
  const holders = Array.from({ length: 8 }, () => new Client(memory, 4 * MIB));
  assert.equal(new Set(holders.map(({ state }) => state)), new Set(["sending"]));
  return holders;
}

const pass = (memory: RequestMemory, ticks: number): void => {
  for (let i = 0; i < ticks; i++) memory.tick();
};

test("messages are granted in order, and small ones pass those that wait", async () => {
  const memory = new RequestMemory(LIMIT);
  const [holder] = filled(memory);
  const later = [4 * MIB, 2 * MIB, 200 * KIB].map((length) => new Client(memory, length));
  const states = () => later.map(({ state }) => state);
  assert.equal(states(), ["waiting", "waiting", "sending"]);
  holder!.leave(memory);
  later[2]!.leave(memory);
  await Promise.resolve();
  assert.equal(states(), ["sending", "waiting", "gone"]);
});

test("a message that is larger than the budget is granted alone", () => {
  const memory = new RequestMemory(LIMIT);
  const both = [0, 1].map(() => new Client(memory, 2 * LIMIT));
  both[0]!.complete(memory);
  assert.equal(
    both.map(({ state }) => state),
    ["kept", "waiting"],
  );
});

test("a sender that stalls is ended only if its memory is wanted", () => {
  const memory = new RequestMemory(LIMIT);
  const [stalled, slow] = filled(memory);
  pass(memory, 98);
  assert.is(stalled!.state, "sending");
  const waiter = new Client(memory, 4 * MIB);
  slow!.receivedBytes += MIB;
  pass(memory, 7);
  assert.equal([stalled!.state, slow!.state, waiter.state], ["stalled", "sending", "sending"]);
});

test("a stream waits for a second at most, because queued writes make room for it", () => {
  let holders: Client[] = [];
  const refuseWrites = (bytes: number): void => {
    for (const one of holders.splice(0, Math.ceil(bytes / (4 * MIB)))) one.leave(memory);
  };
  const memory = new RequestMemory(LIMIT, { overheadBytes: () => 0, refuseWrites });
  holders = filled(memory);
  for (const one of holders) one.complete(memory);
  const [unary, stream] = [false, true].map((isStream) => new Client(memory, 20 * MIB, isStream));
  pass(memory, 2);
  assert.equal([unary!.state, stream!.state, holders.length], ["waiting", "sending", 7]);
});

test("a store that is faster than its network accepts each write, however many are in transit", async () => {
  for (const [length, isStream] of [
    [MIB, false],
    [4 * MIB, true],
    [12 * MIB, true],
  ] as const) {
    const memory = new RequestMemory(LIMIT);
    const clients = Array.from({ length: 100 }, () => new Client(memory, length, isStream));
    pass(memory, 2);
    for (let i = 0; i < 200; i++) {
      const [next] = clients.splice(
        clients.findIndex(({ state }) => state === "sending"),
        1,
      );
      next!.complete(memory);
      assert.is(next!.state, "kept", `write ${i} of ${length} bytes`);
      next!.leave(memory);
      clients.push(new Client(memory, length, isStream));
      await Promise.resolve();
      const small = new Client(memory, 10 * KIB);
      small.complete(memory);
      assert.is(small.state, "kept");
      small.leave(memory);
    }
  }
});

test.run();
