/** The tools on the data of an application with subspaces, embedded and in a keyspace. */
import { hash } from "node:crypto";
import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { codecs, connectTxn, subspace } from "../../../client/index.ts";
import { open } from "../../../embedded/index.ts";
import { afterRun, suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";
import { CLI } from "../../rig/cluster/backup-command.ts";

const test = suite("tools on an application's data");

const cwd = mkdtempSync(join(tmpdir(), "rutile-tools-"));
const cluster = await startSmallCluster({ tikv: { "storage.api-version": 2 } });
const { client, close } = connectTxn(cluster.pd, { keyspace: "shop" });
afterRun(async () => {
  close();
  await cluster.stop();
  rmSync(cwd, { recursive: true });
});

const links = subspace("links", { key: ["integer"], value: codecs.text });
/** The bytes of its prefix begin with those of `links`. */
const other = subspace("links\0", { key: ["integer"], value: codecs.bytes });
const SHOP = "--keyspace shop";
const LINKS = `${SHOP} --encoding tuple --prefix ["links"]`;
const file = (name: string): string => readFileSync(join(cwd, name), "utf8");

/** Checks the exit status, and returns standard output followed by standard error. */
async function rutile(line: string, status: number = 0, input?: string): Promise<string> {
  const args = [CLI, ...line.split(" "), "--pd", cluster.pd, "--timeout", "60s"];
  const [code, output] = await new Promise<[unknown, string]>((resolve) => {
    execFile(process.execPath, args, { cwd }, (error, out, err) =>
      resolve([error?.code ?? 0, out + err]),
    ).stdin?.end(input);
  });
  assert.is(code, status, `${line}: ${output}`);
  return output;
}

const dashboardShows = (text: string): Promise<unknown> =>
  eventually(text, async () =>
    (await (await fetch(`http://${cluster.pd}/dashboard/api/overview`)).text()).includes(text),
  );

test("a keyspace is created, and regions show its name", async () => {
  await dashboardShows("miss-peer");
  assert.match(await rutile("ctl keyspace create shop"), /shop +7142735 +enabled/);
  await dashboardShows('"shop: (start)"');
  await dashboardShows('"shop: (end)"');
  assert.match(await rutile("ctl regions"), /shop: \(start\) +shop: \(end\)/);
});

test("embedded data moves to a keyspace and back, with its expiry and binary values", async () => {
  const database = await open(join(cwd, "embedded"));
  await database.client.transaction(async (t) => {
    for (let i = 0; i < 1500; i++) await links.put(t, [i], `v${i}`);
    await links.put(t, [1], "v1", { expireInMs: 3_600_000 });
    await other.put(t, [0], Uint8Array.of(0, 255));
  });
  const { expiresAtMs } = (await database.client.getWithCommitTs(links.pack([1])))!;
  assert.match(await rutile("ctl export all --data-dir embedded", 4), "in use");
  await database.close();
  assert.match(await rutile("ctl export all --data-dir embedded"), "exported 1,501 keys");
  assert.match(file("all"), `\n{"key":["links",1],"value":"v1","expiresAtMs":${expiresAtMs}}\n`);
  assert.is(await rutile(`ctl import all ${SHOP}`), "imported 1,501 keys\n");
  assert.equal([...(await other.get(client, [0]))!], [0, 255]);
  assert.is(await rutile(`ctl export - --json ${SHOP}`), file("all"));
  await rutile("ctl import - --data-dir copy", 0, file("all"));
  assert.is(await rutile("ctl export - --json --data-dir copy"), file("all"));
});

test("ctl and grants take and show tuples", async () => {
  assert.match(await rutile(`ctl scan --reverse --limit 1 ${LINKS}`), '["links",1499]  v1499');
  assert.match(await rutile(`ctl scan --prefix links ${SHOP}`), `--prefix '["links"]'`);
  assert.match(await rutile(`ctl get ["links",2] ${SHOP}`, 2), "pass --encoding tuple");
  await rutile("ctl role add app");
  await rutile(`ctl role grant app write ${LINKS}`);
  assert.match(await rutile("ctl role list --encoding tuple"), /shop +\["links"\]/);
});

test("import and export destroy nothing without --overwrite", async () => {
  writeFileSync(join(cwd, "bad"), `${file("all").replaceAll("links", "new")}{"key":`);
  assert.match(await rutile(`ctl import bad ${SHOP}`, 2), /line 1503: .*nothing was imported/);
  assert.is(await client.get("\x02new\x00\x14"), undefined);
  const lines = '{"key":["links",0],"value":"x"}\n{"key":"old","value":"","expiresAtMs":1e12}';
  assert.match(
    await rutile(`ctl import - ${SHOP}`, 4, lines),
    /line 1: key \["links",0\] exists.*nothing was imported/,
  );
  assert.match(await rutile(`ctl import all ${SHOP}`), "0 keys; 1,501 keys already present");
  assert.match(
    await rutile(`ctl import - --overwrite ${SHOP}`, 0, lines),
    "1 key; 1 key had expired",
  );
  assert.is(await links.get(client, [0]), "x");
  assert.match(await rutile(`ctl export all ${SHOP}`, 2), "exists already");
  await rutile("ctl export failed --raw --keyspace none", 4);
  assert.not.match(readdirSync(cwd).join(), "failed");
});

test("raw keys keep their expiry", async () => {
  const [a, b] = [
    '{"key":"a","value":"1","expiresAtMs":7000000000000}\n',
    '{"key":"b","value":"2"}\n',
  ];
  await rutile(`ctl import - --raw ${SHOP}`, 0, b + a);
  const digest = `{"sha256":"${hash("sha256", a + b)}","range":["",""]}\n`;
  assert.is(await rutile(`ctl export - --raw --json ${SHOP}`), a + b + digest);
  await rutile(`ctl import - --raw ${SHOP}`, 0, '{"key":"far","value":"","expiresAtMs":1e15}');
});

test("an import that the target would refuse names its line and writes nothing", async () => {
  const line = (key: string, value: string): string => `${JSON.stringify({ key, value })}\n`;
  const good = Array.from({ length: 1100 }, (_, i) => line(`checked/${i}`, "v")).join("");
  for (const [mode, last, cause] of [
    ["", line("k".repeat(9000), ""), "max key size"],
    ["", line("photo", "v".repeat(9 << 20)), "raft-entry-max-size"],
    ["", line("checked/5", "w"), "line 6 has the same key"],
    [" --raw", line("k".repeat(9000), ""), "max key size"],
    [" --raw", line("photo", "v".repeat(9 << 20)), "raft-entry-max-size"],
  ]) {
    const said = await rutile(`ctl import - ${SHOP}${mode}`, 4, good + last);
    assert.match(said, new RegExp(`line 1101: .*${cause}.*nothing was imported`));
  }
  assert.is(await client.get("checked/0"), undefined);
  await rutile(`ctl get checked/0 --raw ${SHOP}`, 1);
});

test("the empty key and a large value are imported, and an expired later line wins", async () => {
  const lines = `{"key":"","value":"blank"}\n{"key":"large","value":"${"v".repeat(1 << 20)}"}\n`;
  assert.is(await rutile(`ctl import - ${SHOP}`, 0, lines), "imported 2 keys\n");
  assert.is(await rutile(`ctl get  ${SHOP}`), "blank\n");
  const expiring = '{"key":"large","value":"1"}\n{"key":"large","value":"2","expiresAtMs":1e12}';
  await rutile(`ctl import - --overwrite ${SHOP}`, 0, expiring);
  assert.is(await client.get("large"), undefined);
  assert.match(await rutile("ctl import all --overwrite --data-dir copy", 2), "ignore --pd");
});

test("a prefix is restored to an earlier time in place, and a watch sees it", async () => {
  const before = await client.timestamp();
  await links.put(client, [1], "wrong");
  await links.delete(client, [2]);
  await links.put(client, [5000], "added");
  await other.put(client, [1], Uint8Array.of(1));
  const from = await client.timestamp();
  await rutile(`backup undo --transactional --timestamp ${before} ${SHOP}`);
  assert.match(await rutile(`restore undo ${LINKS}`, 4), /key \["links",0\].*--replace/);
  assert.match(await rutile("restore undo --replace --prefix=", 2), "needs --prefix");
  assert.match(
    await rutile(`restore undo --replace --verify ${LINKS}`),
    /restored 2 keys .*deleted 1 key; verified/,
  );
  const exported = `ctl export - --json ${LINKS}`;
  assert.is(await rutile(exported), await rutile(`${exported} --at ${before}`));
  assert.ok(await other.has(client, [1]));
  const seen: string[] = [];
  for await (const { changes } of links.watch(client, { from })) {
    if (seen.push(...changes.map(({ key, value }) => `${key[0]}=${value}`)) >= 3) break;
  }
  assert.equal(seen, ["1=v1", "2=v2", "5000=undefined"]);
});

test("a disabled keyspace refuses new clients", async () => {
  await rutile("ctl keyspace disable shop");
  assert.match(await rutile(`ctl get k ${SHOP}`, 4), "shop is DISABLED");
  await rutile("ctl keyspace enable shop");
  assert.match(await rutile("ctl keyspace list"), /DEFAULT +0 +enabled\nshop +\d+ +enabled/);
});

test.run();
