import * as assert from "uvu/assert";
import { embeddedLoads, serverLoads } from "../../../bench/counts/loads.ts";
import { count, type Counts } from "../../../bench/counts/replay.ts";
import { suite } from "../../harness.ts";

const test = suite("the work of the stores for one operation");

function assertAtMost(counts: Counts, limits: Partial<Counts>): void {
  for (const [name, limit] of Object.entries(limits)) {
    const counted = counts[name as keyof Counts];
    assert.ok(counted <= limit, `${name}: ${counted} is above ${limit}`);
    assert.ok(counted >= limit / 2, `${name}: ${counted} is far below ${limit}`);
  }
}

test("a lone embedded put", async () => {
  const { counts } = await count(await (await embeddedLoads()).record("put", 50));
  assertAtMost(counts, { storeSteps: 2.1, raftSteps: 3.1, replicaVersions: 5.2, mapLookups: 26 });
});

test("a put and a get on many regions", async () => {
  const loads = await serverLoads(150);
  const [puts, gets] = [await loads.record("put", 256), await loads.record("get", 256)];
  assertAtMost((await count(puts)).counts, {
    raftSteps: 11,
    raftVersions: 8.5,
    replicaVersions: 13.5,
    messages: 4,
    mapLookups: 58,
  });
  assertAtMost((await count(gets)).counts, { raftSteps: 0, mapLookups: 2 });
});

test.run();
