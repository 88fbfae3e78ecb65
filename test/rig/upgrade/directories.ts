/** The tests of the directories that the releases wrote, which two test files share out. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { CURRENT_CLI, LAST_RELEASE, type Release, RELEASES } from "../../../bench/released.ts";
import { hex, Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import type { KeyValue } from "../../../client/core/bytes.ts";
import { connectRaw, connectTxn } from "../../../client/index.ts";
import { open } from "../../../embedded/index.ts";
import { etcdValueOf, placementOf } from "../backup/placement.ts";
import {
  DELETED,
  expiryOf,
  type Facts,
  fixtureOf,
  KEYSPACE,
  type Kind,
  KINDS,
  memberToml,
  PAIRS,
  storeToml,
  TTL_SECONDS,
} from "./fixture.ts";
import { type Node, withNodes } from "../../../bench/cluster/nodes.ts";
import { eventually } from "../runtime/eventually.ts";

interface DirectoryTest {
  readonly title: string;
  /** Whether it is among those that every change runs. */
  readonly isMain: boolean;
  readonly run: () => Promise<void>;
}

export const DIRECTORY_TESTS: DirectoryTest[] = [];

/** The main tests are all of the last release, and these of every release. */
const MAIN_KINDS = ["txn", "killed"];

function test(release: Release, kind: string, rule: string, run: () => Promise<void>): void {
  const isMain = release === LAST_RELEASE || MAIN_KINDS.includes(kind);
  DIRECTORY_TESTS.push({ title: `${release}, ${kind}: ${rule}`, isMain, run });
}

/** Each key with its value, and its expiry if it has one. */
async function pairsOf(scan: AsyncIterable<KeyValue>): Promise<unknown[][]> {
  const pairs: unknown[][] = [];
  for await (const { key, value, expiresAtMs } of scan) {
    const texts = [key, value].map((bytes) => Buffer.from(bytes).toString());
    pairs.push(expiresAtMs === undefined ? texts : [...texts, expiresAtMs]);
  }
  return pairs;
}

/** `PAIRS` as transactions of `release` wrote them. */
const writtenBy = (release: Release): unknown[][] =>
  PAIRS.map((pair) => [...pair, expiryOf(release, pair[0])].filter((item) => item !== undefined));

const runCli = (...args: string[]): Promise<unknown> =>
  promisify(execFile)(process.execPath, [CURRENT_CLI, ...args]);

const withFixture = (
  release: Release,
  kind: Kind,
  body: (member: Node, store: Node, facts: Facts, scratch: string) => Promise<void>,
): Promise<void> =>
  withNodes(async (nodes) => {
    cpSync(fixtureOf(release, kind), nodes.directory, { recursive: true });
    const facts = JSON.parse(readFileSync(join(nodes.directory, "facts.json"), "utf8")) as Facts;
    const member = await nodes.member("pd", memberToml(kind));
    const store = await nodes.store("store", [member], storeToml(kind));
    // `start` waits for a leader. The level does not show one if the directory has it already.
    await Promise.all([member.start(), store.launch()]);
    await eventually("the level rises", async () => (await member.level()) === LATEST_LEVEL);
    assert.is((await member.api<{ id: number }>("cluster")).id, facts.clusterId);
    if (release !== "0.1.0") {
      assert.equal(await placementOf(member.address), facts.placement);
      assert.is(await etcdValueOf(member.address), "on");
    }
    await body(member, store, facts, nodes.directory);
  });

const releasesWith = (kind: Kind): readonly Release[] =>
  (Object.keys(RELEASES) as Release[]).filter((release) => KINDS[release].includes(kind));
const releasesFromLevel = (level: number): Release[] =>
  (Object.keys(RELEASES) as Release[]).filter((release) => RELEASES[release].level >= level);

for (const kind of ["txn", "encrypted"] as const)
  for (const release of releasesWith(kind)) {
    test(release, kind, "tables, the log tail, old versions, locks and the catalog are kept", () =>
      withFixture(release, kind, async (member, _, facts) => {
        const { client, close } = connectTxn([member.address]);
        try {
          const committed = [
            ["lock/primary", "1"],
            ["lock/secondary", "1"],
          ];
          assert.equal(await pairsOf((await client.snapshot()).scan()), [
            ...writtenBy(release).slice(DELETED),
            ...committed,
          ]);
          const old = await client.snapshot(Timestamp(BigInt(facts.beforeDeletes)));
          assert.equal(await pairsOf(old.scan()), writtenBy(release));
          // The borders of placement rules, from `t` on, may split further regions.
          const starts = (await member.regionStarts()).filter((start) => start < "74");
          assert.equal(starts, ["", hex(encodeMemcomparable(Key("key/1080"))).toUpperCase()]);
          assert.is(
            (await member.api<{ gc_safe_point: number }>("gc/safepoint")).gc_safe_point,
            Number(facts.safePoint),
          );
        } finally {
          close();
        }
      }),
    );
  }

for (const release of releasesWith("ttl")) {
  test(release, "ttl", "raw values keep their expiry, and the store remembers the new level", () =>
    withFixture(release, "ttl", async (member, store, facts) => {
      const { client, close } = connectRaw([member.address]);
      try {
        if (RELEASES[release].level < LATEST_LEVEL)
          await eventually("the store knows the level", () =>
            store.output.includes("the feature level has risen"),
          );
        await client.put("new", "1");
        await store.kill();
        await store.launch();
        assert.equal(await pairsOf(client.scan()), [...PAIRS.slice(DELETED), ["new", "1"]]);
        const expiry = Date.now() / 1000 + ((await client.ttl("key/1020")) ?? 0);
        assert.ok(Math.abs(expiry - facts.writtenSeconds - TTL_SECONDS) < 120);
        assert.not.match(store.output, "the feature level has risen");
      } finally {
        close();
      }
    }),
  );
}

for (const release of releasesWith("keyspaces")) {
  test(release, "keyspaces", "a keyspace keeps its raw and its transactional keys", () =>
    withFixture(release, "keyspaces", async ({ address }) => {
      const raw = connectRaw([address], { keyspace: KEYSPACE });
      const txn = connectTxn([address], { keyspace: KEYSPACE });
      try {
        assert.equal(await pairsOf(raw.client.scan()), PAIRS.slice(DELETED, 2 * DELETED));
        assert.ok(((await raw.client.ttl("key/1010")) ?? 0) > 0);
        assert.equal(
          await pairsOf((await txn.client.snapshot()).scan()),
          writtenBy(release).slice(0, 2 * DELETED),
        );
      } finally {
        raw.close();
        txn.close();
      }
    }),
  );
}

for (const release of releasesFromLevel(3)) {
  for (const name of ["closed", "killed"]) {
    test(release, name, "an embedded database opens, takes a write and opens again", () =>
      withNodes(async ({ directory }) => {
        cpSync(join(fixtureOf(release, "embedded"), name), directory, { recursive: true });
        for (const added of [[], [["new", "1"]]]) {
          const { client, close } = await open(directory);
          try {
            assert.equal(await pairsOf(client.scan()), [
              ...writtenBy(release).slice(DELETED),
              ...added,
            ]);
            await client.put("new", "1");
          } finally {
            await close();
          }
        }
      }),
    );
  }

  test(
    release,
    "backups",
    "a followed backup is continued, and restored to times of both releases",
    () =>
      withFixture(release, "txn", async ({ address }, _store, facts, scratch) => {
        const backup = join(scratch, "followed");
        cpSync(join(fixtureOf(release, "backups"), "followed"), backup, { recursive: true });
        const { client, close } = connectTxn([address]);
        const flags = ["--pd", address, "--follow", "--flush-interval", "1s", "--json"];
        const follower = spawn(process.execPath, [CURRENT_CLI, "backup", backup, ...flags]);
        const ended = once(follower, "close");
        let output = "";
        follower.stdout.on("data", (data) => (output += data));
        follower.stderr.on("data", (data) => (output += data));
        try {
          await client.put("key/new", "1");
          const now = await client.timestamp();
          await eventually("the log has caught up", () => {
            assert.is(follower.exitCode, null, output);
            const ends = [...output.matchAll(/"timestamp":"(\d+)".*"gaps":0/g)];
            return BigInt(ends.at(-1)?.[1] ?? 0) > now;
          });
          follower.kill();
          await ended;
          for (const [at, pairs] of [
            [facts.beforeDeletes, writtenBy(release)],
            [facts.afterDeletes, writtenBy(release).slice(DELETED)],
            [now, [...writtenBy(release).slice(DELETED), ["key/new", "1"]]],
          ] as const) {
            const restore = [
              "restore",
              backup,
              "--pd",
              address,
              `--at=${at}`,
              `--add-prefix=${at}/`,
            ];
            await runCli(...restore, "--verify");
            assert.equal(
              await pairsOf(client.scan({ prefix: `${at}/key/` })),
              pairs.map(([key, ...rest]) => [`${at}/${String(key)}`, ...rest]),
            );
          }
        } finally {
          follower.kill("SIGKILL");
          close();
        }
      }),
  );
}

for (const release of releasesFromLevel(4)) {
  test(release, "export", "an export file is imported with its expiry times", () =>
    withNodes(async ({ directory }) => {
      await runCli("ctl", "import", fixtureOf(release, "export.jsonl"), "--data-dir", directory);
      const { client, close } = await open(directory);
      const pairs = await pairsOf(client.scan()).finally(close);
      assert.equal(pairs, writtenBy(release).slice(DELETED));
    }),
  );
}
