import * as assert from "uvu/assert";
import { routeCall } from "../../../engine/placement/etcd-service/routing.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/etcd routing");

function route(
  target: number | undefined,
  leader: number | undefined,
  ageMs = 0,
  bytes = 0,
): unknown {
  const routing = routeCall({ target, ageMs }, leader, bytes);
  if (routing.type === "keep") return "keep";
  return routing.type === "pass" ? routing.to : routing.message;
}

test("a call waits for a leader, within limits of time and size", () => {
  assert.is(route(undefined, 2, 9000), 2);
  assert.is(route(undefined, undefined, 5000, 32 << 20), "keep");
  assert.is(route(undefined, undefined, 5001), "etcdserver: no leader");
  assert.is(route(undefined, undefined, 0, 33 << 20), "etcdserver: no leader");
});

test("a call that was passed on ends when its leader does, and is never sent twice", () => {
  assert.is(route(2, 2, 9000), "keep");
  for (const leader of [3, undefined]) assert.is(route(2, leader), "etcdserver: leader changed");
});

test.run();
