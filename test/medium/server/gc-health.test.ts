/** What `ctl health` learns about the leader's GC. */
import * as assert from "uvu/assert";
import { composeTimestamp, Timestamp } from "../../../engine/base/timestamp.ts";
import type { GcScope, Round } from "../../../client/core/gc/collector.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { GcHealth } from "../../../server/node/gc-health.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/gc-health");

const MINUTE_MS = 60_000;
const WELL = { problems: [], warnings: [] };
const at = (minutes: number): Timestamp => composeTimestamp(minutes * MINUTE_MS, 0);
const roundTo = (garbage: Timestamp, oldest?: Timestamp): Round => ({
  points: { garbage, transaction: garbage },
  target: at(100),
  oldest,
  cleared: 0,
});

function check(health: GcHealth, result: Round | ClientError, scope: GcScope = {}): unknown {
  health.startCheck();
  health.record(result, scope);
  health.endCheck();
  return health.findings();
}

test("a failure is a problem until a check ends without it", () => {
  const health = new GcHealth(10 * MINUTE_MS, () => 0);
  const failed = { problems: ["GC of keyspace 3 fails: no reply"], warnings: [] };
  assert.equal(check(health, new ClientError("timeout", "no reply"), { keyspace: 3 }), failed);
  health.startCheck();
  health.record(roundTo(at(100)), {});
  assert.equal(health.findings(), failed);
  health.endCheck();
  assert.equal(health.findings(), WELL);
});

test("a round that outlasts the interval is a problem until a faster one has ended", () => {
  let minutes = 0;
  const health = new GcHealth(10 * MINUTE_MS, () => minutes * MINUTE_MS);
  health.startCheck();
  minutes = 10;
  assert.equal(health.findings(), WELL);
  minutes = 11;
  const slow = ["GC falls behind: a round has taken 11 min, and gc.run-interval is 10 min"];
  assert.equal(health.findings().problems, slow);
  health.endCheck();
  assert.equal(health.findings().problems, slow);
  assert.equal(check(health, roundTo(at(100))), WELL);
});

test("a barrier or a transaction that holds GC for over an interval is a warning", () => {
  const health = new GcHealth(10 * MINUTE_MS, () => 0);
  assert.equal(check(health, roundTo(at(90))), WELL);
  assert.equal(check(health, roundTo(at(40)), { limit: at(40) }), WELL);
  check(health, roundTo(at(40), at(50)));
  assert.match(health.findings().warnings.join(), "GC is 60 min behind: a barrier");
  const startTs = Timestamp(at(40) + 1n);
  assert.equal(check(health, roundTo(at(40), startTs)), {
    problems: [],
    warnings: [`GC is 60 min behind: transaction ${startTs} still has locks`],
  });
});

test.run();
