import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { RawGetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { build } from "../../../sim/build.ts";
import { divergenceText } from "../../../sim/frontends/batch/determinism.ts";
import type { Client, StoreMachine } from "../../../sim/kernel/world.ts";
import { firstDivergence } from "../../../sim/base/trace/divergence.ts";
import { close, traceOf, traceText } from "../../../sim/base/trace/trace.ts";
import { beginCall, sendAnswer } from "../../../sim/kernel/transport.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { suite } from "../../harness.ts";
import { underNode } from "../../rig/node-versions/node.ts";
import { nameOf } from "../../rig/node-versions/place.ts";
import { withoutAmbience } from "../../rig/runner/poison.ts";
import { QUICK, THREE } from "../../rig/sim/running.ts";
import { runSmoke, SMOKES } from "../../rig/sim/smoke.ts";

const test = suite("sim/determinism");

/**
 * Each kind of client, and a part. `npm test -- outside/node-versions` compares all smoke seeds.
 */
const NAMES = ["crash-storm", "isolation", "mvcc-storage"];
const SAMPLE = SMOKES.filter(({ scenario }) => NAMES.includes(scenario.name));

test("a second run does the same, event by event, in this process and in a fresh one", async () => {
  assert.is(SAMPLE.length, NAMES.length);
  const fresh = underNode(process.version, process.execPath, SAMPLE);
  for (const smoke of SAMPLE) {
    const a = (await withoutAmbience(() => runSmoke(smoke))).recording?.hashes ?? [];
    assert.ok(a.length > 100);
    for (const b of [(await runSmoke(smoke)).recording, await fresh.recording(smoke)])
      assert.is(firstDivergence(a, b?.hashes ?? []), undefined, nameOf(smoke));
  }
});

/**
 * The trace of one call to a store that is down, and of an answer on which the client decides
 * nothing.
 */
async function traceOfCall(key: string, message: string): Promise<string> {
  const { world } = build(THREE, "1", drain, QUICK);
  const [store] = world.stores as [StoreMachine];
  const { node } = world.clients[0] as Client;
  const nothing = (): void => undefined;
  const client = {
    node,
    name: "mute",
    leader: 0,
    start: nothing,
    wake: nothing,
    answered: nothing,
  };
  const request = { method: "RawGet", request: RawGetRequest.make({ key: Key(key) }) } as const;
  const owner = { type: "client", client, tag: 1 } as const;
  const call = beginCall(world, node, store, request, 1_000_000, owner);
  sendAnswer(world, call, { type: "refused", code: 14, message });
  await runUntil(world, 500_000);
  return traceText(world.trace);
}

test("requests and responses are included in the trace", async () => {
  const trace = await traceOfCall("a", "busy");
  assert.is(await traceOfCall("a", "busy"), trace);
  assert.is.not(await traceOfCall("b", "busy"), trace);
  assert.is.not(await traceOfCall("a", "lazy"), trace);
});

test("so does the verdict, as the last thing that happens", () => {
  const [passed, failed] = [traceOf(undefined, true), traceOf(undefined, true)];
  close(passed, ["nothing", ""], "verdict: nothing is violated");
  close(failed, ["leases", "two of them"], "verdict: leases is violated");
  assert.is.not(traceText(passed), traceText(failed));
  assert.is(
    divergenceText(passed.recording, failed.recording),
    'event 1 differs: "verdict: nothing is violated" in one run, ' +
      '"verdict: leases is violated" in the other',
  );
});

test("the first difference of two runs is found, also where one only ends earlier", () => {
  assert.is(firstDivergence([1, 2, 3], [1, 2, 3]), undefined);
  assert.is(firstDivergence([1, 2, 3], [1, 5, 3]), 2);
  assert.is(firstDivergence([1, 2], [1, 2, 3]), 3);
});

test("a difference is reported with both sides, and said to be hidden where the words are the same", () => {
  const a = { hashes: [1, 2, 3], labels: ["one", "two", "three"] };
  const sides = ["here", "there"] as const;
  assert.is(divergenceText(a, a), undefined);
  assert.is(
    divergenceText(a, { hashes: [1, 5, 3], labels: ["one", "five", "three"] }, sides),
    'event 2 differs: "two" here, "five" there',
  );
  assert.is(
    divergenceText(a, { hashes: [1, 2], labels: ["one", "two"] }),
    'event 3 differs: "three" in one run, "the end" in the other',
  );
  assert.match(
    divergenceText(a, { ...a, hashes: [1, 2, 4] }, sides) ?? "",
    '"three" there, in its exact time, its payload or what it led to',
  );
});

test.run();
