import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { startPeerTimer } from "../../../runtime/grpc/peer-timer.ts";
import { suite } from "../../harness.ts";

const test = suite("client: timers for a peer's answer");

test("a blocked event loop extends the timer, but a silent peer is still noticed", async () => {
  const expired: string[] = [];
  const cancel = startPeerTimer(1, () => expired.push("answered"));
  startPeerTimer(1, () => expired.push("silent"));
  setTimeout(cancel, 2);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150);
  while (expired.length === 0) await sleep(50);
  assert.equal(expired, ["silent"]);
});

test.run();
