/** The timers and the gathering of a client's calls. */
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { CallGathering } from "../../../client/node/call-gathering.ts";
import { CallTimers } from "../../../client/node/call-timers.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/call-timers");

/** Replaces the global timers and their clock while `body` runs. `started` counts timers. */
function withFakeTime(body: (time: { advance(): void; nowMs: number; started: number }) => void) {
  const real = { setTimeout, clearTimeout, performance };
  const due = new Set<{ atMs: number; run: () => void }>();
  const time = {
    nowMs: 0,
    started: 0,
    advance() {
      time.nowMs += 1;
      for (const timer of due) if (timer.atMs <= time.nowMs && due.delete(timer)) timer.run();
    },
  };
  Object.assign(globalThis, {
    setTimeout(run: () => void, ms: number) {
      const timer = { atMs: time.nowMs + ms, run };
      time.started += 1;
      due.add(timer);
      return timer;
    },
    clearTimeout: (timer: never) => due.delete(timer),
    performance: { now: () => time.nowMs },
  });
  try {
    body(time);
  } finally {
    Object.assign(globalThis, real);
  }
}

test("each timer fires once, at its time, unless it was cleared before", async () => {
  const call = fc.record({
    startMs: fc.nat(200),
    timeoutMs: fc.integer({ min: 1, max: 300 }),
    takesMs: fc.nat(400),
  });
  await fc.assert(
    fc.property(fc.array(call), (calls) =>
      withFakeTime((time) => {
        const timers = new CallTimers();
        const fired = calls.map((): number[] => []);
        const set: ReturnType<CallTimers["set"]>[] = [];
        for (; time.nowMs <= 600; time.advance())
          for (const [i, { startMs, timeoutMs, takesMs }] of calls.entries()) {
            if (time.nowMs === startMs)
              set[i] = timers.set(timeoutMs, () => fired[i]!.push(time.nowMs));
            if (time.nowMs === startMs + takesMs) timers.clear(set[i]!);
          }
        const expected = calls.map(({ startMs, timeoutMs, takesMs }) =>
          takesMs < timeoutMs ? [] : [startMs + timeoutMs],
        );
        assert.equal(fired, expected);
      }),
    ),
  );
});

test("quick calls share one timer, and a change of the global timers loses no deadline", () => {
  const timers = new CallTimers();
  withFakeTime((time) => {
    for (let i = 0; i < 1000; i++) timers.clear(timers.set(3000, assert.unreachable));
    assert.is(time.started, 1);
  });
  withFakeTime((time) => {
    let firedMs = 0;
    timers.set(200, () => (firedMs = time.nowMs));
    while (time.nowMs < 300) time.advance();
    assert.is(firedMs, 200);
  });
});

test("only the calls of a sequential client leave before the end of the turn", async () => {
  const gathering = new CallGathering();
  const leavesEarly = async (): Promise<boolean> => {
    let isEarly = true;
    const turn = nextTurn().then(() => (isEarly = false));
    const early = await new Promise<boolean>((resolve) => gathering.later(() => resolve(isEarly)));
    await turn;
    return early;
  };
  assert.not(await leavesEarly());
  for (let i = 0; i < 10; i++) {
    gathering.began();
    gathering.ended();
  }
  gathering.began();
  assert.ok(await leavesEarly());
  gathering.began();
  assert.not(await leavesEarly());
});

test("a sequential client's calls leave while process.nextTick is a fake", async () => {
  const gathering = new CallGathering();
  for (let i = 0; i < 10; i++) {
    gathering.began();
    gathering.ended();
  }
  let hasLeft = false;
  const real: unknown = Reflect.get(process, "nextTick");
  Reflect.set(process, "nextTick", () => undefined);
  gathering.later(() => (hasLeft = true));
  Reflect.set(process, "nextTick", real);
  await nextTurn();
  assert.ok(hasLeft);
});

test.run();
