/** `migrate` brings the database to a set of declarations, or refuses before any change. */
import * as assert from "uvu/assert";
import { z } from "zod";
import type { Key } from "../../../engine/base/bytes.ts";
import { whileMarked } from "../../../client/core/collections/marks.ts";
import { encodeDefinition } from "../../../client/core/collections/stored-index.ts";
import {
  codecs,
  collection,
  migrate,
  type MigrationPlan,
  type MigrationProgress,
  type TxnClient,
} from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { EXACT, failure, idsOf, releases } from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: migrate");
const cluster = new SimulatedCluster("collection-migrations", 1);

type Named = { name: string };
const byName = { key: ["string"], of: ({ name }: Named) => [name] as const } as const;

const inEuros = (prefix: string, more = {}) =>
  collection(prefix, {
    key: ["integer"],
    value: z.object({ name: z.string(), euros: z.number() }),
    ...more,
  });

const inCents = (prefix: string, more = {}) =>
  collection(prefix, {
    key: ["integer"],
    value: z.object({ name: z.string(), cents: z.int() }),
    version: 2,
    migrations: { 2: ({ euros, ...rest }) => ({ ...rest, cents: euros * 100 }) },
    indexes: { byName },
    ...more,
  });

const fill = (client: TxnClient, items: ReturnType<typeof inEuros>, count: number) =>
  client.transaction(async (t) => {
    for (let id = 0; id < count; id++)
      await items.put(
        t,
        [id],
        { name: `N${id % 10}`, euros: id },
        id === 1 ? { expireInMs: 600_000 } : {},
      );
  });

const stepsOf = ([plan]: readonly MigrationPlan[]): string[] =>
  plan!.indexes.map(({ name, state, action }) => `${name} ${state} ${action}`);

test("it plans, builds and rewrites with totals, keeps expiry, and then has nothing to do", () =>
  cluster.run(async (client) => {
    const [old, items] = [inEuros("whole"), inCents("whole")];
    await fill(client, old, 300);
    const { expiresAtMs } = (await client.getWithCommitTs(old.pack([1])))!;
    const plans = await migrate(client, [items, items], { dryRun: true });
    const { length, 0: plan } = plans;
    assert.equal([length, plan!.records, plan!.oldRecords, plan!.rewrites], [1, 300, 300, true]);
    assert.equal(stepsOf(plans), ["byName missing build"]);
    assert.match(
      plan!.refused.join("\n"),
      /does not declare the index byName.* will fail.*\n.*version below 2 will fail/,
    );
    await old.put(client, [300], { name: "late", euros: 1 });

    const last = new Map<string, unknown>();
    const onProgress = ({ step, done, total }: MigrationProgress) => last.set(step, [done, total]);
    await migrate(client, [items], { onProgress });
    assert.equal(
      [...last],
      ["plan", "build", "rewrite"].map((step) => [step, [301, 301]]),
    );
    const stored = (await client.getWithCommitTs(old.pack([1])))!;
    assert.match(Buffer.from(stored.value).toString(), /^rutile\/v2 \{"name":"N1","cents":100\}$/);
    assert.is(stored.expiresAtMs, expiresAtMs);
    assert.equal(await items.indexes.byName.check(client), EXACT);
    const again = await migrate(client, [items]);
    assert.equal(
      [again[0]!.oldRecords, again[0]!.refused, stepsOf(again)],
      [0, [], ["byName ready none"]],
    );
  }));

test("it rewrites nothing under writeAs, and builds a staged index only on request", () =>
  cluster.run(async (client) => {
    const old = inEuros("rolling");
    const writeAs = {
      version: 1,
      convert: ({ name, cents }: any) => ({ name, euros: cents / 100 }),
    };
    const items = inCents("rolling", { writeAs, indexes: { byName: { ...byName, staged: true } } });
    await fill(client, old, 3);
    const [plan] = await migrate(client, [items]);
    assert.equal([plan!.oldRecords, plan!.rewrites, plan!.refused], [3, false, []]);
    assert.match(plan!.notes.join("\n"), /is staged.*\n.*writeAs/);
    await old.put(client, [3], (await old.get(client, [2]))!);
    await migrate(client, [items], { staged: true });
    assert.is(await items.indexes.byName.count(client), 4);
    assert.is((await old.get(client, [2]))?.euros, 2);
  }));

test("it drops or replaces a stored index only on request, and otherwise changes no collection", () =>
  cluster.run(async (client) => {
    const { parcels, prefix } = releases();
    const byCode = { key: ["string"], of: (parcel: any) => [parcel.code] as const } as const;
    const next = collection(prefix, {
      key: ["integer"],
      value: codecs.json(),
      indexes: { byCode },
    });
    await parcels.put(client, [1], { code: "a", depot: "x" });
    await fill(client, inEuros("beside"), 1);
    const both = [inCents("beside"), next];
    await failure(
      migrate(client, both),
      "refused",
      /byCode.*another key.*\n.*byDepot.*not declared/,
    );
    assert.is((await inEuros("beside").get(client, [0]))?.euros, 0);
    assert.is(await parcels.indexes.byDepot.count(client), 1);
    const plans = await migrate(client, [next], { drop: true });
    assert.equal(stepsOf(plans), ["byCode different rebuild", "byDepot undeclared drop"]);
    await next.put(client, [2], { code: "a" });
    assert.equal(await idsOf(next.indexes.byCode.scan(client)), [1, 2]);
  }));

test("it deletes the entries that an interrupted drop has left", () =>
  cluster.run(async (client) => {
    const indexes = { byName, "é\0": byName };
    const [old, items] = [inEuros("left", { indexes }), inEuros("left")];
    await fill(client, old, 3);
    // A drop removes the index from the definition before it deletes the entries.
    const definition = Buffer.from("\x02left\0\xfe", "latin1");
    await client.put(definition, encodeDefinition({ indexes: [] }));
    const plans = await migrate(client, [items]);
    assert.equal(stepsOf(plans), ["byName dropping none", "é\0 dropping none"]);
    assert.match(plans[0]!.notes[0]!, /still has entries/);
    await migrate(client, [items], { drop: true });
    assert.equal(stepsOf(await migrate(client, [items])), []);
    assert.is(await items.count(client), 3);
  }));

test("it refuses records that the declaration cannot read, a misspelled option and two declarations", () =>
  cluster.run(async (client) => {
    const [old, items] = [inEuros("odd"), inCents("odd")];
    await fill(client, old, 3);
    await old.put(client, [1], { name: "a", euros: 0.001 });
    await failure(
      migrate(client, [items]),
      "refused",
      /cannot read, convert or index 1 of its records.*\["odd",1\]/,
    );
    await failure(migrate(client, [items], { dryrun: true } as never), "misuse", /dryRun/);
    await failure(migrate(client, [old, items]), "misuse", /declared twice/);
    await failure(migrate(client, [client as never]), "misuse", /collection\(\)/);
    await old.delete(client, [1]);
    await migrate(client, [items]);
    await failure(
      migrate(client, [old], { drop: true }),
      "refused",
      /cannot read, convert or index 2 of its records/,
    );
  }));

test("a record that a build would reject stops it before the previous declaration is refused", () =>
  cluster.run(async (client) => {
    const old = inEuros("strict");
    await fill(client, old, 3);
    const indexes = { byName };
    const mistakes = [
      { indexes, value: z.object({ name: z.string(), colour: z.string() }) },
      { indexes, key: ["string"] },
      { indexes: { byName: { ...byName, of: (item: any) => [item.name.first.trim()] } } },
    ];
    for (const mistake of mistakes) {
      const migration = migrate(client, [inEuros("strict", mistake)]);
      await failure(
        migration,
        "refused",
        /changed nothing.*\n.*cannot read, convert or index 3 of/,
      );
      await old.put(client, [0], { name: "a", euros: 1 });
    }
  }));

test("the plan says that a migration changes the entries of an index", () =>
  cluster.run(async (client) => {
    await fill(client, inEuros("lower", { indexes: { byName } }), 20);
    assert.equal(stepsOf(await migrate(client, [inCents("lower")], { dryRun: true })), [
      "byName outdated repair",
    ]);
    const migrations = { 2: ({ name }: Named) => ({ name: name.toLowerCase(), cents: 1 }) };
    const items = inCents("lower", { migrations });
    const plans = await migrate(client, [items]);
    assert.equal(stepsOf(plans), ["byName outdated rebuild"]);
    assert.match(
      plans[0]!.notes.join(),
      /Until it is rebuilt, the index byName .* refuses reads\.$/,
    );
    assert.equal(await idsOf(items.indexes.byName.scan(client, { prefix: ["n3"] })), [3, 13]);
    assert.equal(await items.indexes.byName.check(client), EXACT);
  }));

test("it finds the version behind a program's own codec", () =>
  cluster.run(async (client) => {
    const json = codecs.json<number>();
    const value = {
      encode: (number: number) => json.encode(number).toReversed(),
      decode: (bytes: Uint8Array) => json.decode(bytes.toReversed()),
    };
    await collection("wrapped", { key: ["integer"], value, version: 1 }).put(client, [1], 3);
    const migrations = { 2: (old: number) => old * 100 };
    const items = collection("wrapped", { key: ["integer"], value, version: 2, migrations });
    for (const old of [1, 0]) assert.is((await migrate(client, [items]))[0]!.oldRecords, old);
    assert.is(await items.get(client, [1]), 300);
  }));

test("repairOnly repairs the marked indexes, also beside one with duplicates", () =>
  cluster.run(async (client) => {
    const { parcels, prefix, bypass } = releases();
    await parcels.put(client, [1], { code: "a", depot: "x" });
    await fill(client, inEuros("untouched"), 1);
    const names = ["byCode", "byDepot"];
    await whileMarked(
      client,
      [{ prefix: `\x02${prefix}\0` as Key, during: names, after: names }],
      {},
      () => bypass.put(client, [2], { code: "a", depot: "x" }),
    );
    const both = [parcels, inCents("untouched")];
    await failure(migrate(client, both, { repairOnly: true }), "exists", /same value/);
    assert.equal(await idsOf(parcels.indexes.byDepot.scan(client)), [1, 2]);
    await inEuros("untouched").delete(client, [0]);
  }));

test.run();
