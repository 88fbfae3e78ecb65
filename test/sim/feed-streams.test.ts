import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { FeedStream } from "../../engine/client/ports.ts";
import { ChangeDataEvent, ChangeDataRequest, Event } from "../../engine/protocol/gen/cdcpb.ts";
import { finalError } from "../../engine/store/feed/errors.ts";
import { calm } from "../../scenarios/calm.ts";
import { build, DEFAULT_OPTIONS } from "../../sim/build.ts";
import { checkedStream } from "../../sim/checkers/feed-streams.ts";
import { suite } from "../harness.ts";

const test = suite("sim/checkers: feed streams");

/** The violation, if a subscription receives an event with `idle` during its scan. */
async function violationOf(knowsExpiry: boolean, event: Event["event"]): Promise<string> {
  const { world } = build(calm, "1", drain, DEFAULT_OPTIONS);
  const ids = { regionId: 2, requestId: 1n };
  const reply = ChangeDataEvent.make({ events: [Event.make({ ...ids, event, idle: {} })] });
  const given: FeedStream = {
    send: () => undefined,
    receive: () => Promise.resolve({ ok: true, reply }),
    cancel: () => undefined,
  };
  const stream = checkedStream(world, "test", given);
  stream.send(ChangeDataRequest.make({ ...ids, knowsExpiry }));
  await stream.receive();
  return world.checks.violation?.text ?? "none";
}

test("only the error for older log backups may come with `idle` during a scan", async () => {
  const error = { case: "error", value: finalError("too old") } as const;
  assert.is(await violationOf(false, error), "none");
  assert.match(await violationOf(true, error), "idle during its scan");
  assert.match(await violationOf(false, undefined), "idle during its scan");
});

test.run();
