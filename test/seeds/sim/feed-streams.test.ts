import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { FeedStream } from "../../../client/core/ports.ts";
import { ChangeDataEvent, ChangeDataRequest, Event } from "../../../engine/protocol/gen/cdcpb.ts";
import { Event_Row } from "../../../engine/protocol/gen/cdcpb.ts";
import { finalError } from "../../../engine/store/feed/errors.ts";
import { calm } from "../../../scenarios/calm.ts";
import { build, DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { checkedStream } from "../../../sim/checkers/feed-streams.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/checkers: feed streams");

/** The violation, if a subscription receives these events during its scan. */
async function violationOf(...events: Partial<Event>[]): Promise<string> {
  const { world } = build(calm, "1", drain, DEFAULT_OPTIONS);
  const ids = { regionId: 2, requestId: 1n };
  const reply = ChangeDataEvent.make({
    events: events.map((one) => Event.make({ ...ids, ...one })),
  });
  const given: FeedStream = {
    send: () => undefined,
    receive: () => Promise.resolve({ ok: true, reply }),
    cancel: () => undefined,
  };
  const stream = checkedStream(world, "test", given);
  stream.send(ChangeDataRequest.make(ids));
  await stream.receive();
  return world.checks.violation?.text ?? "none";
}

test("only the empty notice that a store accepts requests for rounds needs no subscription", async () => {
  const notice = { regionId: 0, requestId: 0n, acceptsResolve: true };
  assert.is(await violationOf(notice), "none");
  const changes: Partial<Event>[] = [
    { acceptsResolve: false },
    { regionId: 3 },
    { requestId: 1n },
    { idle: {} },
    { event: { case: "error", value: finalError("too old") } },
    { event: { case: "entries", value: { entries: [Event_Row.make({})] } } },
  ];
  for (const change of changes)
    assert.match(await violationOf({ ...notice, ...change }), "follows its error");
  assert.match(await violationOf({ acceptsResolve: true, idle: {} }), "idle during its scan");
  assert.match(await violationOf(notice, { idle: {} }), "idle during its scan");
});

test.run();
