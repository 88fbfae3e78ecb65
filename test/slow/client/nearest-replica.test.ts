/** Reads by store labels on a simulated cluster, whose stores have the labels host1 to host3. */
import * as assert from "uvu/assert";
import type { ReplicaOptions } from "../../../client/core/routing/reading.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: nearest replica");

test("the matching store serves current data, and the leader does if it cannot", () =>
  new SimulatedCluster("nearest").run(async (txn, { transport, clock }) => {
    // The region gets its three replicas meanwhile.
    await clock.sleep(15_000, undefined);
    const send = transport.tikv.bind(transport);
    const unreachable = new Set<string>();
    let asked: string[] = [];
    transport.tikv = (address, call, options) => {
      if (call.method === "KvGet") asked.push(address);
      if (!unreachable.has(address)) return send(address, call, options);
      return Promise.resolve({ ok: false, reason: "lost", code: 14, message: "unreachable" });
    };
    let version = 0;
    /** Writes a new value, reads it back, and returns the stores that were asked. */
    const read = async (options: ReplicaOptions): Promise<readonly string[]> => {
      const value = Uint8Array.of(++version);
      await txn.transaction((t) => t.put("k", value));
      asked = [];
      assert.equal(await (await txn.begin(options)).get("k"), value);
      return asked;
    };
    const [leader] = await read({});
    const hosts = new Map<string, string>();
    for (const host of ["host1", "host2", "host3"]) {
      const [address = ""] = await read({ matchLabels: { host } });
      for (let i = 0; i < 5; i++) assert.equal(await read({ matchLabels: { host } }), [address]);
      assert.match(address, new RegExp(`${host.slice(-1)}:`));
      hosts.set(address, host);
    }
    const [follower, host] = [...hosts].find(([address]) => address !== leader)!;
    const near = { matchLabels: { host } };
    assert.equal(await read({ matchLabels: { host, disk: "ssd" } }), [leader]);
    assert.equal(await read({ ...near, replicaRead: "leader" }), [leader]);
    assert.is((await read({ ...near, staleRead: true }))[0], follower);

    unreachable.add(follower);
    assert.equal(await read(near), [follower, leader]);
    assert.equal(await read(near), [leader]);
    unreachable.clear();
    await clock.sleep(1000, undefined);
    assert.equal(await read(near), [leader], "this read starts a probe");
    await clock.sleep(100, undefined);
    assert.equal(await read(near), [follower]);
  }));

test.run();
