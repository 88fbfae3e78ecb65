/**
 * Plays the defect behind each trait of `engine/protocol/clients.ts` on the real programs that
 * `TIKV_SERVER` and `PD_SERVER` name, and on Rutile. docs/reference/client-defects.md has the
 * results.
 *
 * The defective calls are always those of the real client. Where a story needs a transaction that
 * stops halfway, `Stage.send` makes that transaction's requests.
 */
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { LOGICAL_COUNT } from "../../../engine/base/timestamp.ts";
import type { Traits } from "../../../engine/protocol/clients.ts";
import { suite, tally } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import type { RealClient } from "../../rig/tikv-clients/real-client.ts";
import { selectedClients } from "../../rig/tikv-clients/selection.ts";
import { type Say, Stage, withLateStore } from "../../rig/tikv-clients/stage.ts";
import { tikvPrograms } from "../../rig/tikv-comparison/programs.ts";
import { startRutile, startTikv, type System } from "../../rig/tikv-comparison/systems.ts";

const test = suite("TiKV's clients: their losses on TiKV, and not on Rutile");

const SYSTEMS = ["TiKV", "Rutile"] as const;

/** What a story tells on each system. */
type Outcomes = Readonly<Record<System["name"], RegExp>>;

interface Story extends Outcomes {
  readonly trait: keyof Traits;
  readonly languages: readonly RealClient["language"][];
  /** `say` is a new client. No other story has keys that begin with `k`, or any above them. */
  play(say: Say, stage: Stage, k: string): Promise<string>;
}

const TRANSACTIONAL: readonly Story[] = [
  {
    // It leads, because its first scan needs a cluster with one region.
    trait: "scansDownFromEmptyKey",
    languages: ["Rust"],
    async play(say, stage, k) {
      await must(say, `append blind 1 ${k}a ${k}z`);
      const first = await say(`scan-reverse ${k}`);
      await stage.split(`${k}m`);
      return `${first}; ${await say(`scan-reverse ${k}`)}`;
    },
    TiKV: /^ok; error .*key_not_in_region: Some/,
    Rutile: /^ok z=1 a=1; ok z=1 a=1$/,
  },
  {
    trait: "locksAtNewTimestamp",
    languages: ["Rust", "Python"],
    async play(say, stage, k) {
      await must(say, "begin pessimistic", `then get ${k}a`, `append optimistic other ${k}a`);
      const put = await say(`then put mine ${k}a`);
      return `${put === "ok" ? await say("then commit") : put}; ${await stage.read(`${k}a`)}`;
    },
    TiKV: /^ok; a=mine$/,
    Rutile: /^error .*conflict: Some.*; a=other$/,
  },
  {
    // The lock of `y` is left from a request whose reply was lost. The primary's prewrite is late.
    trait: "takesExpiryForRollback",
    languages: ["Rust"],
    async play(say, stage, k) {
      await stage.split(`${k}m`);
      const at = await stage.now();
      const txn = `@${at} for=${at} primary=${k}a ttl=1`;
      for (const key of ["a", "y", "z"])
        assert.ok(await stage.send(k + key, `lock ${txn} ${k}${key}`));
      const prewrite = (key: string) =>
        stage.send(key, `prewrite ${txn} put:${key}=1 actions=check`);
      assert.ok(await prewrite(`${k}z`));
      await sleep(EXPIRY_MS);
      await must(say, `append blind 2 ${k}y`);
      const isCommitted =
        (await prewrite(`${k}a`)) &&
        (await stage.send(`${k}a`, `commit @${at}..${await stage.now()} ${k}a`));
      return `${isCommitted ? "committed" : "refused"}; ${await stage.read(`${k}a`, `${k}z`)}`;
    },
    TiKV: /^committed; a=1 z=$/,
    Rutile: /^refused; a= z=$/,
  },
  {
    // The owner dies before its prewrite of `z`.
    trait: "commitsMissingSecondaries",
    languages: ["Rust"],
    async play(say, stage, k) {
      await stage.split(`${k}m`);
      const txn = `@${await stage.now()} ttl=20000 async=${k}b,${k}z`;
      assert.ok(await stage.send(`${k}a`, `prewrite ${txn} put:${k}a=1 put:${k}b=1`));
      const cleaned = await say(`cleanup-locks ${k}a ${k}c`);
      return `${cleaned}; ${await stage.read(`${k}a`, `${k}b`, `${k}z`)}`;
    },
    TiKV: /^ok; a=1 b=1 z=$/,
    Rutile: /^ok; a= b= z=$/,
  },
  {
    trait: "commitsCheckedKeys",
    languages: ["Rust"],
    async play(say, stage, k) {
      await must(say, "begin optimistic-async", `then put 1 ${k}a`);
      await must(say, `then insert 1 ${k}b`, `then delete ${k}b`);
      return `${await say("then commit")}; ${await stage.read(`${k}a`)}`;
    },
    TiKV: /^ok; a=$/,
    Rutile: /^ok; a=1$/,
  },
  {
    // The owner of an asynchronous commit dies after its success, when it has committed only `z`.
    trait: "cleansUpUnchecked",
    languages: ["Python"],
    async play(say, stage, k) {
      await stage.split(`${k}m`);
      const at = await stage.now();
      const txn = `@${at} primary=${k}a ttl=1`;
      assert.ok(await stage.send(`${k}z`, `prewrite ${txn} put:${k}z=1 async=`));
      assert.ok(await stage.send(`${k}a`, `prewrite ${txn} put:${k}a=1 async=${k}z`));
      assert.ok(await stage.send(`${k}z`, `commit @${at}..${await stage.now()} ${k}z`));
      await sleep(EXPIRY_MS);
      return `${await say(`get ${k}a`)}; ${await stage.read(`${k}a`, `${k}z`)}`;
    },
    TiKV: /^ok a=; a= z=1$/,
    Rutile: /^ok a=1; a=1 z=1$/,
  },
  {
    // Another's lock fails the client's commit. The test continues it up to the primary key's
    // commit, which leaves the client and the keys as if the reply to that had been lost.
    trait: "rollsBackUnchecked",
    languages: ["Rust", "Python"],
    async play(say, stage, k) {
      await stage.split(`${k}m`);
      const other = `@${await stage.now()} ${k}z`;
      assert.ok(await stage.send(`${k}z`, `lock ${other} ttl=600000`));
      await must(say, "begin optimistic", `then put 1 ${k}a`, `then put 1 ${k}z`);
      assert.match(await say("then commit"), /^error/);
      assert.ok(await stage.send(`${k}z`, `unlock ${other}`));
      const locks = await stage.ask(`${k}a`, `locks ${k}a..${k}b @${await stage.now()}`);
      const at = /lockVersion=([\w+]+)/.exec(locks)![1]!;
      assert.ok(await stage.send(`${k}z`, `prewrite @${at} primary=${k}a ttl=20000 put:${k}z=1`));
      assert.ok(await stage.send(`${k}a`, `commit @${at}..${await stage.now()} ${k}a`));
      return `${await say("then rollback")}; ${await stage.read(`${k}a`, `${k}z`)}`;
    },
    TiKV: /^error .*; a=1 z=$/,
    Rutile: /^error .*; a=1 z=1$/,
  },
  {
    // The owner has died 30 s ago, before its prewrite of the primary key.
    trait: "stallsAtMissingPrimary",
    languages: ["Rust"],
    async play(say, stage, k) {
      const at = (await stage.now()) - 30_000n * BigInt(LOGICAL_COUNT);
      assert.ok(await stage.send(`${k}z`, `prewrite @${at} primary=${k}a ttl=3000 put:${k}z=1`));
      return `${await say(`get ${k}z`)}; ${await say(`get ${k}z`)}; ${await stage.read(`${k}z`)}`;
    },
    TiKV: /^(error .*txn_not_found: Some.*; ){2}z=$/i,
    Rutile: /^ok z=; ok z=; z=$/,
  },
  {
    trait: "dropsLastRegion",
    languages: ["Java"],
    async play(say, stage, k) {
      await stage.split(`${k}m`);
      await must(say, `append optimistic 1 ${k}a ${k}z`);
      return say(`scan ${k}`);
    },
    TiKV: /^ok a=1$/,
    Rutile: /^ok (a=1 z=1|z=1 a=1)$/,
  },
];

const scanTwoRegions =
  (verb: string): Story["play"] =>
  async (say, stage, k) => {
    await stage.split(`${k}m`);
    await must(say, `batch-put 1 ${k}a ${k}z`);
    return say(`${verb} ${k}`);
  };

/**
 * Rutile splits an empty region off for some scans, so the one that needs the last region leads.
 */
const RAW: readonly Story[] = [
  {
    trait: "misreadsOpenEnds",
    languages: ["Rust"],
    async play(say, _, k) {
      await must(say, `batch-put 1 ${k}a ${k}b`);
      return say(`scan ${k}b ${k}c`);
    },
    TiKV: /^ok b=1( a=1 b=1){499} a=1$/,
    Rutile: /^ok b=1$/,
  },
  {
    trait: "misreadsOpenEnds",
    languages: ["Rust"],
    play: scanTwoRegions("scan-reverse"),
    TiKV: /^ok$/,
    Rutile: /^ok z=1 a=1$/,
  },
  {
    trait: "stopsAtFirstRegion",
    languages: ["Rust"],
    play: scanTwoRegions("scan"),
    TiKV: /^ok a=1$/,
    Rutile: /^ok a=1 z=1$/,
  },
  {
    // No defect: this trait spares Python the protection against the one above.
    trait: "continuesOpenScans",
    languages: ["Python"],
    play: scanTwoRegions("scan"),
    TiKV: /^ok a=1 z=1$/,
    Rutile: /^ok a=1 z=1$/,
  },
  {
    trait: "ignoresScanErrors",
    languages: ["Python"],
    async play(say, stage, k) {
      await must(say, `batch-put 1 ${k}a ${k}z`);
      await stage.split(`${k}m`);
      return `${await say(`scan ${k} ${k}~`)}; ${await say(`scan ${k} ${k}~`)}`;
    },
    TiKV: /^ok; ok$/,
    Rutile: /^ok a=1 z=1; ok a=1 z=1$/,
  },
];

/** PD's timestamps advance in steps of 50 ms. */
const EXPIRY_MS = 500;

async function must(say: Say, ...lines: string[]): Promise<void> {
  for (const line of lines) assert.match(await say(line), /^ok/);
}

let found: Promise<readonly RealClient[]> | undefined;

async function clientsOf(languages: Story["languages"]): Promise<RealClient[]> {
  tikvPrograms();
  found ??= selectedClients((name) => !/client-go|surrealdb/.test(name));
  return (await found).filter(({ language }) => languages.includes(language));
}

function judge(title: string, expected: RegExp, play: () => Promise<string>): Promise<boolean> {
  return tally.check(title, async () => {
    const told = await play();
    console.log(
      `# ${title}: ${told.length > 160 ? `${told.slice(0, 120)}…${told.slice(-40)}` : told}`,
    );
    assert.ok(expected.test(told), `${told.slice(0, 2000)} does not match ${expected}`);
  });
}

for (const name of SYSTEMS) {
  for (const [kind, stories] of [
    ["transactional", TRANSACTIONAL],
    ["raw", RAW],
  ] as const)
    test.withChecks(`${kind} stories on ${name}`, async () => {
      await clientsOf([]);
      const system = await (name === "TiKV" ? startTikv(tikvPrograms(), {}) : startRutile({}));
      try {
        let count = 10;
        for (const story of stories)
          for (const client of await clientsOf(story.languages)) {
            const k = `k${count++}`;
            using stage = new Stage(system.pd);
            await stage.awaitLeader();
            await judge(`${story.trait}, ${client.language}, ${name}`, story[name], async () =>
              (await story.play(await stage.connect(client, kind), stage, k)).replaceAll(k, ""),
            );
          }
      } finally {
        await system.stop();
      }
    });

  test.withChecks(`writes without a store on ${name}`, async () => {
    const clients = await clientsOf(["Rust", "Python"]);
    const LOST = /^ok; ok \w+=$/;
    const REPORTED = /^error .*; ok \w+=$/;
    await withLateStore(name, async (stage, store) => {
      /** Each client writes while the store is down. A new one reads once it is up. */
      const play = async (trait: keyof Traits, losing: RegExp): Promise<void> => {
        const writes = clients.flatMap((client) =>
          (["transactional", "raw"] as const).map(async (kind) => {
            const key = `${trait[0]}_${client.language}_${kind}`;
            const say = await stage.connect(client, kind);
            const written = await say(`${kind === "raw" ? "batch-put" : "append blind"} 1 ${key}`);
            return { client, kind, key, written };
          }),
        );
        const made = await Promise.all(writes);
        await store.start();
        await stage.awaitLeader();
        for (const { client, kind, key, written } of made) {
          const title = `${trait}, ${client.language}, ${kind}, ${name}`;
          const isLost = name === "TiKV" && losing.test(title);
          await judge(title, isLost ? LOST : REPORTED, async () => {
            const say = await stage.connect(client, kind);
            return `${written}; ${await patiently(say, `get ${key}`)}`;
          });
        }
      };
      await play("skipsKeysWithoutRoute", /Rust|Python, transactional/);
      await store.kill();
      await play("keepsUnconnectedRoute", /Python, transactional/);
    });
  });
}

/** A store that has just started may have no leader yet. */
async function patiently(say: Say, line: string): Promise<string> {
  let answer = "";
  await eventually(line, async () => (answer = await say(line)).startsWith("ok"));
  return answer;
}

test.run();
