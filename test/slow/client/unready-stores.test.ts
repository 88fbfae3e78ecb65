import * as assert from "uvu/assert";
import { refusalReply } from "../../../engine/access/verdict.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Cluster, REPEATABLE } from "../../../client/core/routing/cluster.ts";
import type { Transport } from "../../../client/core/ports.ts";
import { DeleteRangeRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: stores that cannot serve it yet");

const simulated = new SimulatedCluster("unready-stores");

test("a store without a current access policy sends the client to another replica", () =>
  simulated.run(async (txn, ports) => {
    await txn.put("policy", "1");
    await ports.clock.sleep(5000, undefined);
    const asked: string[] = [];
    const tikv: Transport["tikv"] = (address, call, options) =>
      asked.push(address) === 1
        ? Promise.resolve({ ok: true, reply: refusalReply(call.method, { type: "undecided" })! })
        : ports.transport.tikv(address, call, options);
    const client = simulated.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
    assert.ok(await client.get("policy"));
    assert.is.not(asked[1], asked[0]);
  }));

test("a watch's snapshot lacks a range that is deleted before the stores serve the feed", () =>
  simulated.run(async (txn, ports) => {
    for (const key of ["w/deleted", "w/kept"]) await txn.put(key, "1");
    let isUpgraded = false;
    const transport: Transport = {
      ...ports.transport,
      feed: (address) => ports.transport.feed!(isUpgraded ? address : "nowhere"),
      async pd(...call) {
        const answer = await ports.transport.pd(...call);
        if (!answer.ok || answer.reply.method !== "IsBootstrapped") return answer;
        const response = { ...answer.reply.response, featureLevel: 2 };
        return { ok: true, reply: { method: "IsBootstrapped", response } };
      },
    };
    const events = simulated
      .clientOf({ ...ports, transport })
      .watch({ prefix: "w/", snapshot: true });
    const first = events.next();
    await ports.clock.sleep(1000, undefined);
    const [startKey, endKey] = [Key("w/d"), Key("w/e")];
    const cluster = new Cluster(ports, ["pd1:2379"], "transactional");
    await cluster.send(new Backoff(ports, 5000, undefined), startKey, REPEATABLE, (context) => ({
      method: "KvDeleteRange",
      request: DeleteRangeRequest.make({ context, startKey, endKey }),
    }));
    isUpgraded = true;
    const keys = (await first).value!.changes.map(({ key }) => Buffer.from(key).toString());
    assert.equal(keys, ["w/kept"]);
    await events.return();
  }));

test.run();
