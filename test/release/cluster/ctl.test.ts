/** `rutile ctl` as a process, against running clusters. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { connectionOf } from "../../../cli/common/connection.ts";
import type { TlsFlags } from "../../../cli/common/connection.ts";
import { reachCluster } from "../../../cli/common/pd-http.ts";
import { connectTxn } from "../../../client/index.ts";
import { afterRun, suite } from "../../harness.ts";
import { makeCertificates } from "../../rig/runtime/certificates.ts";
import { freePort } from "../../../bench/cluster/ports.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";
import { MARKUP, planOf, splitWhenHealthy, tlsFlagsOf } from "../../rig/cluster/ctl-cluster.ts";

const test = suite("rutile ctl on a running cluster");

type Rows = readonly Readonly<Record<string, unknown>>[];
type Reply = Record<"pairs" | "versions" | "locks" | "regions", Rows> &
  Record<"cursor" | "commitTs" | "value" | "status", string | null>;

const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const certificates = await makeCertificates();
const tls = tlsFlagsOf(certificates);
const cluster = await startSmallCluster(planOf(certificates));
const connection = connectionOf({ pd: cluster.pd, timeout: 60_000, ...tls });
const { client, close } = connectTxn(connection.endpoints, connection.options);
afterRun(async () => {
  close();
  await cluster.stop();
  certificates.remove();
});
const env = {
  RUTILE_PD: cluster.pd,
  RUTILE_CACERT: tls.cacert,
  RUTILE_CERT: tls.cert,
  RUTILE_KEY: tls.key,
};

/** Checks the exit status, and returns both outputs with one character per byte. */
async function ctl(line: string, status: number = 0, input?: Buffer): Promise<string> {
  const [code, output] = await new Promise<[unknown, string]>((resolve) => {
    const args = [CLI, "ctl", ...line.split(" ")];
    execFile(process.execPath, args, { env, encoding: "latin1" }, (error, out, err) =>
      resolve([error === null ? 0 : error.code, out + err]),
    ).stdin?.end(input);
  });
  assert.is(code, status, `${line}: ${output}`);
  if (!line.includes("--binary")) assert.not.match(output, /[^\n -~]/);
  return output;
}

const json = async (line: string, status?: number): Promise<Reply> =>
  JSON.parse(await ctl(`${line} --json`, status)) as Reply;
const column = (rows: Rows, name: string): unknown[] => rows.map((row) => row[name]);
const failureOf = (pd: string, flags: TlsFlags): Promise<string> =>
  reachCluster(connectionOf({ pd, timeout: 60_000, ...flags })).then(() => "connected", String);

test("stores and regions are listed, past a member that is down", async () => {
  await splitWhenHealthy(connection, ["k2", "k3\x1b"]);
  assert.match(
    await ctl(`stores --pd 127.0.0.1:${await freePort()},${cluster.pd}`),
    `${MARKUP}\\x1b`,
  );
  const first = await json("regions --limit 2");
  assert.equal(column(first.regions, "end"), ["k2", "k3\\x1b"]);
  assert.match(await ctl(`regions --cursor ${first.cursor}`), /^ID.*\n\d+ +k3\\x1b +\(end\).*\n$/);
  assert.equal(column((await json("regions k2")).regions, "start"), ["k2"]);
  // The raw key k2 sorts before the stored border.
  const stored = `k2${"\\x00".repeat(6)}\\xf9`;
  assert.equal(column((await json("regions --raw k2")).regions, "end"), [stored]);
});

test("watch prints a snapshot and later transactions, also as JSON", async () => {
  const { commitTs: from } = await json("put w/1 old");
  const { commitTs } = await json("delete w/1");
  assert.match(
    await ctl(`watch --prefix w/ --from ${from} --snapshot --count 2`),
    `${from}  PUT  w/1  old\n${commitTs}  DELETE  w/1\n`,
  );
  assert.equal(await json(`watch --prefix w/ --from ${from} --count 1`), {
    commitTs,
    changes: [{ key: "w/1", value: null, previous: "old" }],
  });
});

test("binary keys and values round-trip, and old versions can be read", async () => {
  const value = Buffer.from(Array.from({ length: 512 }, (_, i) => i));
  await ctl("put b\\x00\\xff --value-file -", 0, value);
  const { commitTs } = await json("delete 6200ff --encoding hex");
  assert.is((await json(`get b\\x00\\xff --at ${commitTs}`, 1)).value, null);
  const old = await ctl(`get b\\x00\\xff --binary --at ${BigInt(commitTs!) - 1n}`);
  assert.is(old, value.toString("latin1"));
  const { versions, cursor } = await json("versions b\\x00\\xff --limit 1");
  assert.equal([column(versions, "type"), column(versions, "commitTs")], [["delete"], [commitTs]]);
  const rest = await json(`versions 6200ff --encoding hex --cursor ${cursor}`);
  assert.equal(column(rest.versions, "value"), [value.toString("hex")]);
});

test("literal text keeps its backslashes, and the default encoding refuses JSON with any", async () => {
  const value = String.raw`{"path":"C:\\temp","line":"\"a\"\n"}`;
  assert.match(await ctl(`put json ${value}`, 2), "--encoding literal");
  assert.not.match(await ctl(`put json ${value} --encoding literal`), "warning");
  assert.is(await ctl("get json --binary"), value);
  assert.is(await ctl("get json --encoding literal"), `${value}\n`);
  assert.match(await ctl(String.raw`put json "C:\\temp"`, 2), "the value is JSON");
  assert.match(await ctl(`put ["links",1] a`, 2), "looks like a tuple");
  await ctl(String.raw`put json "C:\\temp" --encoding escaped`);
  assert.is(await ctl("get json --binary"), String.raw`"C:\temp"`);
});

test("connection options may precede the command, and del deletes", async () => {
  const down = `127.0.0.1:${await freePort()}`;
  assert.match(await ctl(`--pd ${down} user list`, 3), "connection refused");
  assert.match(await ctl(`--pd ${down} del json --pd ${cluster.pd}`), "OK");
  assert.match(await ctl(`--pd ${cluster.pd} --timeout 60s get json`, 1), "not found");
  assert.match(await ctl(`--pd ${down} dump file`, 2), "--pd does not apply to ctl dump");
});

test("a scan continues across regions in both directions, on one snapshot", async () => {
  const write = (value: string): Promise<void> =>
    client.transaction(async (t) => {
      for (const key of ["j", "k1", "k2", "k3", "k4", "l"]) await t.put(key, value);
    });
  await write("\x1b[2J\n");
  const scan = "scan --prefix k --limit 2";
  const [up, down] = [await json(scan), await json(`${scan} --reverse`)];
  assert.equal(column([...up.pairs, ...down.pairs], "key"), ["k1", "k2", "k4", "k3"]);
  await write("new");
  const rest = await ctl(`${scan} --cursor ${up.cursor}`);
  assert.is(rest, "KEY  VALUE\nk3   \\x1b[2J\\x0a\nk4   \\x1b[2J\\x0a\n");
  assert.is(await ctl(`${scan} --reverse --keys-only --cursor ${down.cursor}`), "k2\nk1\n");
});

test("locks are listed and left in place", async () => {
  const keys = [...Array.from({ length: 300 }, (_, i) => `a${100 + i}`), "z"];
  const holder = await client.begin({ pessimistic: true });
  await holder.lockKeys(keys);
  const first = await json("locks --limit 280");
  const rest = await json(`locks --cursor ${first.cursor}`);
  assert.equal(column([...first.locks, ...rest.locks], "key"), keys);
  assert.match(await ctl("versions z"), new RegExp(`z +pessimistic +${holder.startTs} `));
  await holder.commit();
});

test("wrong usage has status 2, and a refusal status 4", async () => {
  assert.match(await ctl("keyspace create shop", 4), "storage.api-version = 2");
  assert.match(await ctl("scan --limit \x1b", 2), "\\x1b");
  assert.match(await ctl("get k --at 2999-01-01T00:00:00Z", 2), "is ahead of");
  assert.match(await ctl("put k v --raw --ttl 5", 4), /ttl/i);
});

test("a failed connection names its cause", async () => {
  const other = await makeCertificates("other");
  afterRun(() => other.remove());
  const { cacert } = tls;
  assert.match(await ctl(`get k --pd 127.0.0.1:${await freePort()}`, 3), "connection refused");
  assert.match(await failureOf(cluster.pd, {}), "requires TLS");
  assert.match(await failureOf(cluster.pd, { cacert }), "requires a client certificate");
  assert.match(await failureOf(cluster.pd, { ...tls, cacert: other.ca }), "check --cacert");
  assert.match(await failureOf(cluster.pd, { ...tlsFlagsOf(other), cacert }), "rejects the client");
});

test("keyspaces separate raw data with TTL and transactional data", async () => {
  const v2 = await startSmallCluster({
    pd: { "keyspace.pre-alloc": ["shop"] },
    tikv: { "storage.api-version": 2, "storage.enable-ttl": true },
  });
  try {
    const plain = `--pd ${v2.pd} --cacert= --cert= --key= --timeout 60s`;
    const shop = `${plain} --keyspace shop`;
    await ctl(`put k raw --raw --ttl 1h ${shop}`);
    await ctl(`put k txn --ttl 1h ${shop}`);
    const [expiresAtMs] = column((await json(`scan ${shop}`)).pairs, "expiresAtMs");
    assert.ok(Math.abs(Number(expiresAtMs) - Date.now() - 3_600_000) < 100_000);
    assert.match(await ctl(`ttl k ${shop}`), /^3[56]\d\ds\n$/);
    assert.is(await ctl(`scan --raw ${shop}`), "KEY  VALUE\nk    raw\n");
    assert.equal(column((await json(`versions k ${shop}`)).versions, "value"), ["txn"]);
    await ctl(`get k ${plain} --keyspace DEFAULT`, 1);
    assert.match(await ctl(`get k ${plain}`, 4), "--keyspace");
    await ctl(`delete k --raw ${shop}`);
    await ctl(`get k --raw ${shop}`, 1);
    assert.match(await ctl(`ttl k ${shop}`), /^3[56]\d\ds\n$/);
    await ctl(`ttl k --raw ${shop}`, 1);
    assert.match(await ctl(`get k ${plain} --keyspace none`, 4), "none");
    assert.match(await ctl("health --pd " + v2.pd, 3), "may not use TLS");
    assert.match(await ctl(`health ${plain}`, 1), /^degraded\n.*too few replicas/s);
  } finally {
    await v2.stop();
  }
});

test("health sees a stopped store at once, and a raw write to it is undetermined", async () => {
  assert.is((await json("health")).status, "healthy");
  await cluster.stopNode(cluster.store);
  assert.match(await ctl("health", 3), /^unavailable\n {2}store \d+ at /);
  assert.match(await ctl("put k v --raw --timeout 3s", 5), "may still be applied");
});

test.run();
