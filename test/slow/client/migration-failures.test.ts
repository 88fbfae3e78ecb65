/** What `migrate` finds before it changes anything, takes back, and shares with other callers. */
import * as assert from "uvu/assert";
import { z } from "zod";
import { findDuplicates } from "../../../client/core/collections/duplicate-search.ts";
import { declarationOf } from "../../../client/collections/declaration.ts";
import { collection, migrate, type TxnClient } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { EXACT, failure, observed } from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: failed and concurrent migrations");
const cluster = new SimulatedCluster("migration-failures", 1);

const types = { key: ["integer"], value: z.object({ mail: z.string() }) } as const;
const byMail = { key: ["string"], of: ({ mail }: { mail: string }) => [mail] as const } as const;
const unique = { ...byMail, unique: true } as const;

async function filled(client: TxnClient, prefix: string, mails: readonly string[], more = {}) {
  const users = collection(prefix, { ...types, ...more });
  await client.transaction((t) =>
    Promise.all(mails.map((mail, id) => users.insert(t, [id], { mail }))),
  );
  return users;
}

const mails = (count: number, values = count): string[] =>
  Array.from({ length: count }, (_, id) => `m${id % values}`);

test("the plan names duplicates with their values, and the migration then changes nothing", () =>
  cluster.run(async (client) => {
    const running = await filled(client, "twins", mails(600, 570));
    const next = collection("twins", { ...types, indexes: { unique } });
    const [plan] = await migrate(client, [next], { dryRun: true });
    assert.match(plan!.obstacles.join(), /would have duplicates of 30 values/);
    assert.is(plan!.duplicates.length, 20);
    for (const line of plan!.duplicates) {
      const [, record, owner, value] = /,(\d+)\] has .*,(\d+)\] in .*: \["m(\d+)"\]$/.exec(line)!;
      assert.equal([Number(record) - 570, owner], [Number(value), value]);
    }
    await failure(migrate(client, [next]), "exists", /changed nothing/);
    await running.put(client, [600], { mail: "new" });
    const index = declarationOf(next)!.layout.indexes.get("unique")!;
    const inShares = await findDuplicates(client, index, {}, () => undefined, 100);
    assert.equal([inShares.values, inShares.named.length], [30, 20]);
  }));

test("the plan finds a record that can be read but not rewritten", () =>
  cluster.run(async (client) => {
    await filled(client, "long", ["a", "b"], { indexes: { byMail } });
    const migrations = { 2: ({ mail }: any) => ({ mail: mail === "b" ? "b".repeat(8000) : mail }) };
    const value = types.value.extend({ at: z.any() });
    for (const more of [
      { migrations },
      { value, migrations: { 2: (old: any) => ({ ...old, at: "x".repeat(9 << 20) }) } },
      { value, migrations: { 2: (old: any) => ({ ...old, at: new WeakMap() }) } },
    ]) {
      const next = collection("long", {
        ...types,
        version: 2,
        indexes: { byMail },
        ...more,
      });
      await failure(migrate(client, [next]), "refused", /changed nothing.*\n.*convert or index/);
    }
  }));

test("a duplicate that arrives after the plan takes all new indexes back, and rewrites nothing", () =>
  cluster.run(async (client) => {
    const first = await filled(client, "first", ["a"], { indexes: { old: byMail } });
    const second = await filled(client, "second", ["a"]);
    const version2 = { version: 2, migrations: { 2: (old: any) => old } };
    const next = [
      collection("first", { ...types, ...version2, indexes: { byMail } }),
      collection("second", { ...types, indexes: { unique } }),
    ] as const;
    const onPlan = () => second.put(client, [1], { mail: "a" });
    const failed = migrate(client, next, { drop: true, onPlan });
    await failure(failed, "exists", /: \["a"\].* the running release can write/);
    for (const users of [first, second])
      await users.put(client, [2], (await users.get(client, [0]))!);
    assert.is(await (first.indexes as any).old.count(client), 2);
    await failure(next[1].put(client, [3], { mail: "a" }), "refused", /is not built/);
  }));

test("an interrupted migration says who cannot write, and the next one need not wait for it", () =>
  cluster.run(async (client, ports) => {
    await filled(client, "stopped", mails(1000));
    const next = collection("stopped", { ...types, indexes: { unique } });
    const stop = new AbortController();
    const onProgress = ({ step, done }: any) => step === "build" && done > 0 && stop.abort();
    const stopped = migrate(client, [next], { signal: stop.signal, onProgress });
    await failure(
      stopped,
      "cancelled",
      /may be unable to write: unique of .* Repeat the migration/,
    );
    const begunMs = ports.clock.nowMs();
    await migrate(client, [next]);
    assert.ok(ports.clock.nowMs() - begunMs < 3000);
    assert.equal(await next.indexes.unique.check(client), EXACT);
  }));

test("four callers write what one writes, in about its time, and the position only advances", () =>
  cluster.run(async (client, given) => {
    async function costOf(callers: number): Promise<{ ms: number; keys: number }> {
      const prefix = `callers ${callers}`;
      await filled(client, prefix, mails(3000));
      const { ports, seen } = observed(given);
      const next = collection(prefix, { ...types, indexes: { unique } });
      const begunMs = ports.clock.nowMs();
      await Promise.all(
        Array.from({ length: callers }, () => migrate(cluster.clientOf(ports), [next])),
      );
      const ms = ports.clock.nowMs() - begunMs;
      assert.equal(await next.indexes.unique.check(client), EXACT);
      const written = seen.calls.flatMap(({ method, request }) =>
        method === "KvPrewrite" ? request.mutations : [],
      );
      const positions = written.flatMap(
        ({ value }) => /"records":(\d+)/.exec(Buffer.from(value).toString())?.[1] ?? [],
      );
      assert.equal(
        positions,
        positions.toSorted((a, b) => Number(a) - Number(b)),
      );
      return { ms, keys: written.length };
    }
    const [one, four] = [await costOf(1), await costOf(4)];
    assert.ok(four.keys < one.keys + 30 && four.ms < 1.3 * one.ms, JSON.stringify([one, four]));
  }));

test("four callers leave most of a rewrite to one of them", () =>
  cluster.run(async (client, given) => {
    await filled(client, "rewritten", mails(4000));
    const { ports, seen } = observed(given);
    const next = collection("rewritten", { ...types, version: 2, migrations: { 2: (old) => old } });
    await Promise.all([1, 2, 3, 4].map(() => migrate(cluster.clientOf(ports), [next])));
    const written = seen.calls.flatMap(({ method, request }) =>
      method === "KvPrewrite" ? request.mutations : [],
    );
    assert.ok(written.length < 1.5 * 4000, `${written.length} keys`);
    assert.is((await migrate(client, [next], { dryRun: true }))[0]!.oldRecords, 0);
  }));

test("callers share the rebuild of an index whose entries a migration changes", () =>
  cluster.run(async (client, ports) => {
    await filled(client, "rebuilt", mails(300), { indexes: { unique } });
    const migrations = { 2: ({ mail }: any) => ({ mail: mail.toUpperCase() }) };
    const next = collection("rebuilt", { ...types, version: 2, migrations, indexes: { unique } });
    await Promise.all([1, 2, 3].map(() => migrate(cluster.clientOf(ports), [next])));
    assert.equal((await next.indexes.unique.get(client, ["M7"]))?.key, [7]);
    assert.equal(await next.indexes.unique.check(client), EXACT);
  }));

test("a failure leaves the indexes that it was to rebuild, and those that another call has built", () =>
  cluster.run(async (client, ports) => {
    const rebuilt = await filled(client, "kept", ["a"], { indexes: { unique } });
    const late = await filled(client, "late", ["a"]);
    await filled(client, "shared", ["a"]);
    const migrations = { 2: ({ mail }: any) => ({ mail: mail.toUpperCase() }) };
    const next = [
      collection("kept", { ...types, version: 2, migrations, indexes: { unique } }),
      collection("shared", { ...types, indexes: { unique } }),
      collection("late", { ...types, indexes: { unique } }),
    ] as const;
    const onPlan = () =>
      Promise.all([
        late.put(client, [1], { mail: "a" }),
        migrate(cluster.clientOf(ports), [next[1]]),
      ]);
    await failure(migrate(client, next, { onPlan }), "exists", /the running release can write$/);
    for (const users of [rebuilt, next[1]])
      await failure(users.put(client, [1], { mail: "a" }), "exists", /has the same value/);
  }));

test("a failure keeps and names the ready index of an interrupted migration", () =>
  cluster.run(async (client) => {
    await filled(client, "repeated", ["a"]);
    const next = collection("repeated", { ...types, indexes: { byMail, unique } });
    const stop = new AbortController();
    const onProgress = ({ step, index }: any) =>
      step === "build" && index === "unique" && stop.abort();
    await failure(migrate(client, [next], { signal: stop.signal, onProgress }), "cancelled", /./);
    const withOne = collection("repeated", { ...types, indexes: { byMail } });
    const onPlan = () => withOne.put(client, [1], { mail: "a" });
    await failure(
      migrate(client, [next], { onPlan }),
      "exists",
      /unable to write: byMail of collection \["repeated"\]\. Repeat[^.]*$/,
    );
    await withOne.put(client, [2], { mail: "b" });
    assert.is(await withOne.indexes.byMail.count(client), 3);
  }));

test("a call that succeeds beside a failing one keeps its indexes", () =>
  cluster.run(async (client, ports) => {
    for (const delayMs of [0, 1500, 2300, 2800, 3500, 4500]) {
      const prefix = `beside ${delayMs}`;
      const running = await filled(client, prefix, ["a"]);
      const next = collection(prefix, { ...types, indexes: { byMail, unique } });
      const failing = migrate(client, [next], {
        onPlan: () => running.put(client, [1], { mail: "a" }),
      });
      const repeat = async (): Promise<void> => {
        await ports.clock.sleep(100 + delayMs, undefined);
        await next.delete(client, [1]);
        await migrate(cluster.clientOf(ports), [next]);
      };
      const results = await Promise.allSettled([failing, repeat()]);
      if (results.every(({ status }) => status === "rejected"))
        await running.put(client, [2], { mail: "b" });
      else for (const index of Object.values(next.indexes)) assert.is(await index.count(client), 1);
    }
  }));

test("a build does not continue the entries of another function", () =>
  cluster.run(async (client) => {
    await filled(client, "corrected", mails(1000));
    const declare = (of: typeof byMail.of) =>
      collection("corrected", { ...types, indexes: { byMail: { ...byMail, of } } });
    const stop = new AbortController();
    const onProgress = ({ records }: any) => records > 0 && stop.abort();
    const mistaken = declare(({ mail }) => [`${mail}?`]).indexes.byMail;
    await failure(mistaken.build(client, { signal: stop.signal, onProgress }), "cancelled", /./);
    await migrate(client, [declare(byMail.of)]);
    assert.equal(await declare(byMail.of).indexes.byMail.check(client), EXACT);
  }));

test("a build takes over from one that has died", () =>
  cluster.run(async (client, ports) => {
    await filled(client, "died", mails(1000));
    const next = collection("died", { ...types, indexes: { unique } });
    const died = Promise.withResolvers<void>();
    let isDead = false;
    const tikv: typeof ports.transport.tikv = (...call) =>
      isDead ? new Promise(() => undefined) : ports.transport.tikv(...call);
    const dying = cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
    const onProgress = ({ records }: any) => records > 0 && ((isDead = true), died.resolve());
    void next.indexes.unique.build(dying, { onProgress });
    await died.promise;
    const { added } = await next.indexes.unique.build(client);
    assert.equal([added, await next.indexes.unique.check(client)], [1000 - 256, EXACT]);
  }));

test("callers that replace an index at any distance all succeed, and none drops the new one", () =>
  cluster.run(async (client, ports) => {
    for (const gapMs of [0, 300, 900, 1050, 1500, 2100, 2600, 3100]) {
      const prefix = `replaced ${gapMs}`;
      await filled(client, prefix, mails(3), { indexes: { byMail } });
      const next = collection(prefix, { ...types, indexes: { byMail: unique } });
      const replica = async (delayMs: number, waitMs: number): Promise<void> => {
        const own = cluster.clientOf(ports);
        await ports.clock.sleep(delayMs, undefined);
        await migrate(own, [next], {
          drop: true,
          onPlan: () => ports.clock.sleep(waitMs, undefined),
        });
        for (let i = 0; i < 10; i++) {
          assert.equal((await next.indexes.byMail.get(own, ["m1"]))?.key, [1]);
          await ports.clock.sleep(400, undefined);
        }
      };
      await Promise.all([replica(0, 0), replica(gapMs, 0), replica(0, gapMs)]);
      assert.equal(await next.indexes.byMail.check(client), EXACT);
    }
  }));

test.run();
