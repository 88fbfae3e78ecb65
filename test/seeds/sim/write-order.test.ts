import * as assert from "uvu/assert";
import { overloadReason } from "../../../engine/protocol/overload.ts";
import { RawWriteChecker } from "../../../sim/checkers/overload/raw-writes.ts";
import { STORE_STEPPED } from "../../../sim/kernel/events.ts";
import { emit } from "../../../sim/kernel/run-state.ts";
import { suite } from "../../harness.ts";
import { running } from "../../rig/sim/running.ts";

const test = suite("sim: the check of write order");

const put = (value: number) =>
  ({ method: "RawPut", request: { key: "k", value: Uint8Array.of(value) } }) as never;

/** Put 1 is refused as overloaded. Then it and put 2 are sent, started and acknowledged. */
async function verdictOf(sent: number[], started: number[]): Promise<string | undefined> {
  // Without the listeners of the other checks, which need whole steps.
  const world = { ...(await running(undefined, false)), moduleStates: new Map() };
  const checker = new RawWriteChecker(world, "client");
  const answer = (response: object) => Promise.resolve({ ok: true, reply: { response } } as never);
  const serverIsBusy = { reason: overloadReason(1) };
  checker.observe(put(1), true, answer({ regionError: { serverIsBusy } }));
  for (const value of sent) checker.observe(put(value), true, answer({}));
  for (const value of started)
    emit(world, STORE_STEPPED, { inputs: [{ type: "request", call: put(value) }] } as never);
  await Promise.resolve();
  checker.check();
  return world.checks.violation?.check;
}

test("a put that was refused as overloaded must start in the place of its repeat", async () => {
  assert.is(await verdictOf([1, 2], [1, 2]), undefined);
  assert.is(await verdictOf([2, 1], [2, 1]), undefined);
  assert.is(await verdictOf([1, 2], [2, 1]), "write order");
  assert.is(await verdictOf([2, 1], [1, 2]), "write order");
});

test.run();
