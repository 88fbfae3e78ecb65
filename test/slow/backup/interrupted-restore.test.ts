/** An interrupted restore does not pass for a complete one, for an index or for `ctl health`. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { withRun } from "../../../cli/backup/host.ts";
import { health } from "../../../cli/ctl/live/health.ts";
import { EMPTY_KEY, hex, Key } from "../../../engine/base/bytes.ts";
import { openChain } from "../../../backup/core/chain.ts";
import { DEFAULT_SIZES, type Progress } from "../../../backup/core/ports.ts";
import { NO_PLACEMENT, writeClusterFile } from "../../../backup/node/cluster-file.ts";
import { restoreWithMarks } from "../../../backup/node/cut-collections.ts";
import { BackupDirectory, sha256 } from "../../../backup/node/directory.ts";
import { codecs, collection, connectTxn, type TxnClient } from "../../../client/index.ts";
import { afterRun, suite } from "../../harness.ts";
import { commandsInScratch, start } from "../../rig/backup/commands.ts";
import { messageOf, pairsOf } from "../../rig/backup/fixtures.ts";

const test = suite("backup: interrupted restores");

const { root, backUp, restoreInto } = commandsInScratch();

const RECORDS = 20;
const MARKED = "marked for a repair";
const byName = { key: ["string"], of: (name: string) => [name] as const, unique: true } as const;
const declared = { key: ["integer"], value: codecs.json<string>(), indexes: { byName } } as const;
const [items, users, others] = [
  collection("items", declared),
  collection("users", declared),
  collection("others", declared),
];

function clientOf(pd: string): TxnClient {
  const { client, close } = connectTxn(pd);
  afterRun(close);
  return client;
}

/** Restores all keys in small batches, and stops once `keys` of them are written. */
async function interrupted(pd: string, keys: number, replace: boolean): Promise<void> {
  const chain = await openChain(new BackupDirectory(join(root, "full")), [], sha256);
  const request = { chain, addPrefix: EMPTY_KEY, replace, resume: true, verify: false };
  const options = { concurrency: 1, gcTtlSeconds: 600, quiet: true };
  const restoring = withRun({ endpoints: [pd], options: {}, timeoutMs: 60_000 }, options, (run) => {
    const onPhase = (progress: Progress): void => {
      if (progress.phase !== "restoring") return;
      let written = 0;
      const set = (count: number): void => {
        if ((written = count) >= keys) run.stop.abort();
      };
      Object.defineProperty(progress, "keys", { get: () => written, set });
    };
    const own = { ...run, onPhase, sizes: { ...DEFAULT_SIZES, batchBytes: 1 } };
    return restoreWithMarks(own, { ...request, isHidden: false }, chain, () => undefined);
  });
  assert.match(await messageOf(restoring), "cancelled");
}

async function assertExact(client: TxnClient): Promise<void> {
  for (const { indexes } of [items, users]) {
    assert.is(await indexes.byName.count(client), RECORDS);
    assert.equal(await indexes.byName.check(client), { missing: 0, stale: 0, duplicates: 0 });
  }
}

let [source, target] = ["", ""];

test("all indexes refuse calls until the restore is complete, also those without records", async () => {
  const limit = { "raftstore.raft-entry-max-size": 1 << 20 };
  [source, target] = await Promise.all([
    start(),
    start({ tikv: limit, pd: { "replication.max-replicas": 1 } }),
  ]);
  await clientOf(source).transaction(async (t) => {
    for (const one of [items, users])
      for (let id = 0; id < RECORDS; id++) await one.put(t, [id], `name${id}`);
  });
  await backUp(source, "full");
  await interrupted(target, 3, false);
  const client = clientOf(target);
  assert.is(await users.count(client), 0);
  for (const one of [items, users]) {
    assert.match(await messageOf(one.indexes.byName.count(client)), MARKED);
    assert.match(await messageOf(one.put(client, [RECORDS], "name19")), MARKED);
  }
  assert.match(await messageOf(restoreInto(target, "full")), "the target is not empty");
  assert.match(await restoreInto(target, "full", { resume: true, verify: true }), "verified");
  await assertExact(client);
});

test("--resume goes on after a program has built the marked indexes, and marks them again", async () => {
  const pd = await start();
  const client = clientOf(pd);
  await interrupted(pd, 3, false);
  for (const { indexes } of [items, users]) await indexes.byName.build(client);
  assert.is(await users.indexes.byName.count(client), 0);
  await interrupted(pd, 3, false);
  assert.match(await messageOf(users.indexes.byName.count(client)), MARKED);
  assert.match(await restoreInto(pd, "full", { resume: true, verify: true }), "verified");
  await assertExact(client);
});

test("--replace marks all collections of its range, also one that the backup lacks", async () => {
  const client = clientOf(target);
  await items.clear(client);
  await others.put(client, [1], "other");
  await interrupted(target, 1, true);
  for (const { indexes } of [items, users, others])
    assert.match(await messageOf(indexes.byName.count(client)), MARKED);
  await restoreInto(target, "full", { replace: true, start: "", end: "", verify: true });
  await assertExact(client);
  assert.equal(await pairsOf(client.scan({})), await pairsOf(clientOf(source).scan({})));
});

test("uploaded files leave out the definitions, which are counted all the same", async () => {
  const client = clientOf(source);
  for (let id = 0; id < 4; id++) await client.put(`large/${id}`, randomBytes(1_500_000));
  await backUp(source, "large");
  const flags = { encoding: "hex", addPrefix: "026100", verify: true } as const;
  const output = await restoreInto(source, "large", flags);
  assert.match(output, `restored ${2 * (2 * RECORDS + 1) + 4} keys`);
  assert.not.match(output, "row by row");
  assert.is(await collection(["a", "users"], declared).indexes.byName.count(client), RECORDS);
});

test("health reports a restore until its range is restored, or it is abandoned", async () => {
  const report = async (): Promise<string> => {
    const [{ exitCode }, write] = [process, process.stdout.write.bind(process.stdout)];
    let output = "";
    process.stdout.write = (text: string): boolean => (output += text) !== "";
    await health({ pd: target, timeout: 60_000 }).finally(() => (process.stdout.write = write));
    process.exitCode = exitCode;
    return output;
  };
  const fail = async (): Promise<void> => {
    const failing = restoreInto(target, "large", { prefix: "large/" });
    assert.match(await messageOf(failing), "raft-entry-max-size");
    assert.match(await report(), /^degraded[^]*large that began at .* has not finished/);
  };
  assert.match(await messageOf(restoreInto(target, "full")), "the target is not empty");
  assert.not.match(await report(), "has not finished");
  await fail();
  assert.match(await messageOf(backUp(target, "half")), /unfinished restore of .*large/);
  assert.not.match(await backUp(target, "of the target", { allowIncomplete: true }), "etcd key");
  await restoreInto(target, "full", { prefix: "large/1" });
  assert.match(await report(), "has not finished");
  await restoreInto(target, "full", { prefix: "la" });
  assert.not.match(await report(), "has not finished");
  await fail();
  assert.match(await messageOf(restoreInto(target, "full", { abandon: true })), "no restore of");
  await restoreInto(target, "large", { abandon: true });
  assert.not.match(await report(), "has not finished");
});

test("the record of a restore that release 0.14.0 has saved is not restored", async () => {
  await backUp(source, "older", { prefix: "nothing" });
  const [backup] = await openChain(new BackupDirectory(join(root, "older")), [], sha256);
  const etcdKeys = ["/app/a", "/rutile/restores/a"].map((key) => ({
    key: hex(Key(key)),
    value: "31",
  }));
  await writeClusterFile(backup, { ...NO_PLACEMENT, etcdKeys, leftOut: [] });
  assert.match(await restoreInto(target, "older", { placement: true }), "; 1 etcd key");
});

test.run();
