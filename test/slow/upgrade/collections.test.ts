/** This build reads and maintains the collections that the releases wrote. */
import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { withNodes } from "../../../bench/cluster/nodes.ts";
import { LAST_RELEASE, type Release, releasedCli } from "../../../bench/released.ts";
import { expiringAt } from "../../../client/core/txn/internal-options.ts";
import { codecs, collection, type TxnClient } from "../../../client/index.ts";
import { open } from "../../../embedded/index.ts";
import { skip, suite } from "../../harness.ts";
import {
  type CollectionFacts,
  type Collections,
  collectionsOf,
  librariesOf,
  SESSION_MS,
  USER_COUNT,
  userOf,
} from "../../rig/upgrade/collections.ts";
import { fixtureOf, releasesSince } from "../../rig/upgrade/fixture.ts";

const test = suite("upgrade/collections");

const EXACT = { missing: 0, stale: 0, duplicates: 0 };
const IDS = Array.from({ length: USER_COUNT }, (_, id) => id);

type Use = (client: TxnClient, collections: Collections) => Promise<void>;

interface Copy {
  readonly facts: CollectionFacts;
  /** Runs `body` on the copy with this build, or with the one at `cli`. */
  readonly use: (body: Use, cli?: string) => Promise<void>;
  readonly advanceClock: (ms: number) => void;
}

/** The clock runs on from the time at which the release wrote, so that no record has expired. */
const withCopy = (release: Release, body: (copy: Copy) => Promise<void>): Promise<void> =>
  withNodes(async ({ directory }) => {
    cpSync(fixtureOf(release, "collections"), directory, { recursive: true });
    const facts = JSON.parse(
      readFileSync(join(directory, "facts.json"), "utf8"),
    ) as CollectionFacts;
    const use = async (useIt: Use, cli?: string): Promise<void> => {
      const { client, close } = await open(join(directory, "data"));
      const own = collectionsOf({ codecs, collection, open });
      await (cli === undefined ? useIt(client, own) : useInRelease(client, cli, useIt)).finally(
        close,
      );
    };
    const { now } = Date;
    let offsetMs = facts.writtenMs - now();
    Date.now = () => now() + offsetMs;
    const advanceClock = (ms: number): void => void (offsetMs += ms);
    await body({ facts, use, advanceClock }).finally(() => (Date.now = now));
  });

/** A release cannot open a directory that this build has written, so it gets a copy of the keys. */
async function useInRelease(client: TxnClient, cli: string, body: Use): Promise<void> {
  const libraries = await librariesOf(cli);
  const old = await libraries.open(":memory:");
  try {
    await replaceKeys(old.client, client);
    await body(old.client, collectionsOf(libraries));
    await replaceKeys(client, old.client);
  } finally {
    await old.close();
  }
}

const replaceKeys = (to: TxnClient, from: TxnClient): Promise<void> =>
  to.transaction(async (t) => {
    for await (const { key } of t.scan()) await t.delete(key);
    for await (const { key, value, expiresAtMs = 0 } of from.scan())
      await t.put(key, value, expiringAt(expiresAtMs));
  });

async function keysOf(scan: AsyncIterable<{ key: readonly unknown[] }>): Promise<unknown[]> {
  const keys: unknown[] = [];
  for await (const { key } of scan) keys.push(key[0]);
  return keys;
}

const checkAll: Use = async (client, { users, sessions }) => {
  for (const index of [...Object.values(users.indexes), ...Object.values(sessions.indexes)])
    deepStrictEqual(await index.check(client), EXACT);
};

for (const release of releasesSince("0.12.0")) {
  test(`${release}: the ready indexes are read, enforced and maintained without a build`, () =>
    withCopy(release, ({ use }) =>
      use(async (client, { users }) => {
        const { byEmail, byTeam } = users.indexes;
        const team = () => keysOf(byTeam.scan(client, { prefix: ["team 1"] }));
        const members = IDS.filter((id) => userOf(id).team === "team 1");
        deepStrictEqual(await keysOf(users.scan(client)), IDS);
        deepStrictEqual((await byEmail.get(client, [userOf(7).email]))?.value, userOf(7));
        deepStrictEqual(await team(), members);
        await rejects(users.put(client, [1000], userOf(7)), { reason: "exists" });

        await users.delete(client, [1]);
        await users.put(client, [4], { ...userOf(1), team: null });
        deepStrictEqual((await byEmail.get(client, [userOf(1).email]))?.key, [4]);
        deepStrictEqual(await team(), members.slice(2));
        for (const index of [byEmail, byTeam]) deepStrictEqual(await index.check(client), EXACT);
      }),
    ));

  test(`${release}: an unfinished build refuses reads and writers without it, and continues`, () =>
    withCopy(release, ({ use, facts }) =>
      use(async (client, collections) => {
        const { users, usersWithoutAge } = collections;
        const { byAge } = users.indexes;
        ok(facts.built > 0 && facts.built < USER_COUNT);
        await rejects(keysOf(byAge.scan(client)), { reason: "refused" });
        await rejects(usersWithoutAge.put(client, [0], userOf(0)), { reason: "refused" });
        // The build has passed this record, so only the write can move its entry.
        await users.put(client, [0], { ...userOf(0), age: 99 });
        const added = USER_COUNT - facts.built;
        deepStrictEqual(await byAge.build(client), { records: USER_COUNT, added, removed: 0 });
        deepStrictEqual(await keysOf(byAge.scan(client, { prefix: [99] })), [0]);
        await checkAll(client, collections);
      }),
    ));

  test(`${release}: a record expires with its entries, which frees its unique value`, () =>
    withCopy(release, async ({ use, advanceClock }) => {
      const other = { token: "b", user: 2 };
      await use(async (client, { sessions }) => {
        deepStrictEqual(await keysOf(sessions.indexes.byUser.scan(client)), ["lasting", "short"]);
        await rejects(sessions.put(client, ["other"], other), { reason: "exists" });
      });
      advanceClock(SESSION_MS + 60_000);
      await use(async (client, { sessions }) => {
        equal(await sessions.get(client, ["short"]), undefined);
        await sessions.put(client, ["other"], other);
        deepStrictEqual(await keysOf(sessions.indexes.byUser.scan(client)), ["lasting", "other"]);
      });
    }));
}

const lastCli = (): string =>
  releasedCli(LAST_RELEASE) ?? skip("the history lacks the last release");

test("the last release maintains and drops the indexes after this build", () =>
  withCopy(LAST_RELEASE, async ({ use }) => {
    const cli = lastCli();
    await use(async (client, { users, sessions }) => {
      await users.indexes.byAge.build(client);
      await users.put(client, [1000], userOf(1000));
      await sessions.put(client, ["new"], { token: "c", user: 3 }, { expireInMs: SESSION_MS });
    });
    await use(async (client, collections) => {
      const { users } = collections;
      await rejects(users.put(client, [1001], userOf(1000)), { reason: "exists" });
      await users.put(client, [1000], userOf(1001));
      await checkAll(client, collections);
      await users.indexes.byAge.drop(client);
    }, cli);
    await use((client, { usersWithoutAge }) => usersWithoutAge.delete(client, [1000]));
  }));

test("a collection refuses a client of another release, in both directions", async () => {
  const both = [await librariesOf(lastCli()), { codecs, collection, open }];
  for (const [i, libraries] of both.entries()) {
    const { client, close } = await libraries.open(":memory:");
    const { users } = collectionsOf(both[1 - i]!);
    await rejects(users.put(client, [1], userOf(1)), { reason: "misuse", message: /release/ });
    await close();
  }
});

test.run();
