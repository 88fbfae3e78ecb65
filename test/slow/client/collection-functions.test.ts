/** An index is right or refuses after its function has changed, or a subspace has its prefix. */
import * as assert from "uvu/assert";
import { SMALL_RECORDS } from "../../../client/core/collections/comparison.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { DENIED, PERMISSION_DENIED } from "../../../engine/protocol/status.ts";
import { codecs, collection, migrate, subspace } from "../../../client/index.ts";
import type { TxnClient } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { EXACT, failure, observed } from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: changed functions and bypassing subspaces");
const cluster = new SimulatedCluster("collection-functions", 1);

const types = { key: ["integer"], value: codecs.text } as const;
type Of = (mail: string) => readonly [string] | undefined;
const declare = (prefix: string, of: Of) =>
  collection(prefix, { ...types, indexes: { byMail: { key: ["string"], of, unique: true } } });

const original: Of = (mail) => [mail];
const minified: Of = (m) => [m];
const lowered: Of = (mail) => [mail.toLowerCase()];
const narrowed: Of = (mail) => (mail.endsWith("X") ? undefined : [mail]);

/** Only record 500, which no sample has, ends with a capital letter. */
async function fill(client: TxnClient, prefix: string, count: number): Promise<void> {
  const users = declare(prefix, original);
  const ids = Array.from({ length: count }, (_, id) => id);
  await client.transaction((t) =>
    Promise.all(ids.map((id) => users.insert(t, [id], `${id}${id === 500 ? "X" : "x"}`))),
  );
}

const pause = (ports: Ports, ms: number): Promise<void> => ports.clock.sleep(ms, undefined);

test("a small collection is compared at once, and the old function goes on", () =>
  cluster.run(async (client, ports) => {
    await fill(client, "small", 1000);
    for (const of of [lowered, narrowed]) {
      const changed = declare("small", of);
      const other = cluster.clientOf(ports);
      await failure(changed.indexes.byMail.get(other, ["500x"]), "refused", /\["small",500\]/);
      await failure(changed.put(other, [2000], "500x"), "refused", /other entries/);
    }
    await pause(ports, 3000);
    assert.is(await declare("small", original).indexes.byMail.count(client), 1000);
  }));

test("a new text of the same function refuses nothing, and is compared only once", () =>
  cluster.run(async (client, given) => {
    await fill(client, "minified", 3000);
    const requests = async (): Promise<number> => {
      const { ports, seen } = observed(given);
      const { byMail } = declare("minified", minified).indexes;
      assert.is(await byMail.get(cluster.clientOf(ports), ["none"]), undefined);
      await pause(ports, 3000);
      return seen.calls.length;
    };
    const [first, second] = [await requests(), await requests()];
    assert.ok(first > 40 && second < 12, `${first} and ${second} requests`);
  }));

test("a large collection is compared in the background, and only a confirmed repair ends its mark", () =>
  cluster.run(async (client, ports) => {
    await fill(client, "large", SMALL_RECORDS + 1);
    // The count of the records ignores those that the commit has not unlocked yet.
    await pause(ports, 3000);
    const [older, newer] = [declare("large", original), declare("large", lowered)];
    const other = cluster.clientOf(ports);
    await newer.put(other, [-1], "New");
    await pause(ports, 5000);
    for (const [users, from] of [
      [older, client],
      [newer, other],
    ] as const) {
      await failure(users.indexes.byMail.get(from, ["none"]), "refused", /other entries/);
      await failure(users.put(from, [-2], "500x"), "refused", /other entries/);
    }
    await failure(migrate(other, [newer]), "refused", /changed nothing.*\n.*`oldStopped`/);
    await migrate(other, [newer], { oldStopped: true });
    assert.equal((await newer.indexes.byMail.get(other, ["500x"]))?.key, [500]);
  }));

test("the plan finds a changed function that no process has used", () =>
  cluster.run(async (client) => {
    await fill(client, "planned", 1000);
    for (const of of [lowered, narrowed]) {
      const [plan] = await migrate(client, [declare("planned", of)], { dryRun: true });
      assert.equal(plan!.indexes, [{ name: "byMail", state: "changed", action: "none" }]);
      assert.is(plan!.obstacles.length, 1);
    }
    await declare("planned", original).put(client, [2000], "500x");
    const repair = migrate(client, [declare("planned", lowered)], { oldStopped: true });
    await failure(repair, "exists", /changed nothing[^]*: \["500x"\]/);
    assert.equal(await declare("planned", original).indexes.byMail.check(client), EXACT);
  }));

/** Stores a collection with an index, as another process does: this one does not declare it. */
const define = (client: TxnClient, prefix: string): Promise<void> =>
  client.put(
    Buffer.from(`\x02${prefix}\0\xfe`, "latin1"),
    '{"format":1,"indexes":[{"name":"byMail","state":"building"}]}',
  );

test("a subspace cannot write into a collection that only another process declares", () =>
  cluster.run(async (client, ports) => {
    await define(client, "elsewhere");
    const other = cluster.clientOf(ports);
    for (const space of [subspace("elsewhere", types), subspace(["elsewhere", "a"], types)])
      for (const write of [
        () => space.put(other, [1], "a"),
        () => space.delete(other, [1]),
        () => space.clear(other),
        () => other.transaction((t) => space.insert(t, [1], "a")),
        () => other.transaction((t) => space.put(t, [1], "a").catch(() => undefined)),
      ])
        await failure(write(), "misuse", /would bypass the index byMail/);
    assert.is(await subspace("elsewhere", types).get(client, [1]), undefined);
  }));

test("a subspace's `clear` in a transaction refuses to bypass an index", () =>
  cluster.run(async (client, ports) => {
    const space = subspace(["cleared", "a"], types);
    await space.put(client, [1], "a");
    await define(client, "cleared");
    const clearing = cluster.clientOf(ports).transaction((t) => space.clear(t));
    await failure(clearing, "misuse", /would bypass the index byMail/);
    assert.is(await space.get(client, [1]), "a");
  }));

test("a subspace's transaction that deletes a definition commits after its lease", () =>
  cluster.run(async (client, ports) => {
    await collection("reset", types).put(client, [1], "a");
    const space = subspace("reset", types);
    const t = await client.begin();
    for await (const { key } of t.scan({ prefix: "\x02reset\0" })) await t.delete(key);
    await space.put(t, [2], "b");
    await ports.clock.sleep(1500, undefined);
    await t.commit();
    assert.equal([await space.get(client, [1]), await space.get(client, [2])], [undefined, "b"]);
  }));

test("a subspace's transaction does not commit after an index has been registered", () =>
  cluster.run(async (client, ports) => {
    const t = await cluster.clientOf(ports).begin();
    await subspace("late", types).put(t, [1], "a");
    await define(client, "late");
    await pause(ports, 1100);
    await failure(t.commit(), "misuse", /would bypass the index/);
  }));

test("a subspace whose grant excludes the definition still writes, also beyond the lease", () =>
  cluster.run(async (client, ports) => {
    const denial = {
      reason: "refused",
      code: PERMISSION_DENIED,
      message: `${DENIED}: lacks read`,
    } as const;
    const tikv: typeof ports.transport.tikv = (address, call, options) =>
      call.method === "KvGet" && call.request.key.endsWith("\xfe")
        ? Promise.resolve({ ok: false, ...denial })
        : ports.transport.tikv(address, call, options);
    const tenant = cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
    const space = subspace(["granted", "acme"], types);
    await tenant.transaction((t) => space.put(t, [1], "a").then(() => pause(ports, 1500)));
    assert.is(await space.get(client, [1]), "a");
  }));

test("a subspace's writes enter the buffer at once, and share one read of the definition", () =>
  cluster.run(async (_, given) => {
    const { ports, seen } = observed(given);
    const client = cluster.clientOf(ports);
    const space = subspace("cheap", types);
    const t = await client.begin();
    const put = space.put(t, [0], "a");
    assert.ok(await t.get(space.pack([0])));
    await put.then(() => t.commit());
    for (let id = 1; id < 5; id++) await space.put(client, [id], "a");
    const count = (name: string): number =>
      seen.calls.filter(({ method }) => method === name).length;
    assert.equal([count("KvGet"), count("KvPrewrite"), count("KvCommit")], [1, 5, 0]);
  }));

test.run();
