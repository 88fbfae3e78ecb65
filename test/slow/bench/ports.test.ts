import * as assert from "uvu/assert";
import { freePortRange } from "../../../bench/cluster/ports.ts";
import { suite } from "../../harness.ts";

const test = suite("ports for servers that start later");

test("a port is not given twice, although nothing listens on it yet", async () => {
  let drawn = 0;
  const first = await freePortRange(3, () => (drawn = Math.random()));
  const draws = [drawn];
  const second = await freePortRange(3, () => draws.pop() ?? Math.random());
  assert.ok(Math.abs(second - first) >= 3, `${first} and ${second}`);
});

test.run();
