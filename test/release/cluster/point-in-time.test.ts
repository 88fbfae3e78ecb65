/** `backup --follow` and `restore --at` as processes. Later tests use the log of earlier ones. */
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { freePort } from "../../../bench/cluster/ports.ts";
import { type Cluster, startCluster } from "../../../bench/cluster/rutile.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp, physicalOf, type Timestamp } from "../../../engine/base/timestamp.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { DeleteRangeRequest, SplitRegionRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { withRun } from "../../../cli/backup/host.ts";
import { connectTxn, type TxnClient } from "../../../client/index.ts";
import { prefixed } from "../../rig/backup/site.ts";
import { afterRun, suite } from "../../harness.ts";
import { type Running, startCommand, until } from "../../rig/cluster/backup-command.ts";
import { alertExpressions } from "../../rig/cluster/deploy/metrics.ts";

const test = suite("point-in-time restore");

const PATIENT = { timeoutMs: 120_000, attempts: 1000 };
const [ACCOUNTS, BALANCE] = [20, 100];
const FOLLOW = "backup db --prefix bank/ --follow --flush-interval 1s --json";
const root = fs.mkdtempSync(join(tmpdir(), "rutile-pitr-"));
afterRun(() => fs.rmSync(root, { recursive: true }));

let cluster: Cluster;
let client: TxnClient;
let follower: Running;
let copies = 0;

const rutile = (line: string): Running =>
  startCommand([...line.split(" "), "--pd", cluster.endpoints], root, { TMPDIR: root });

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

async function read(prefix: string, timestamp?: bigint): Promise<Record<string, number>> {
  const pairs: Record<string, number> = {};
  const snapshot = await client.snapshot(timestamp);
  for await (const { key, value } of snapshot.scan({ prefix, timeoutMs: PATIENT.timeoutMs })) {
    pairs[text(key).slice(prefix.length)] = Number(text(value));
  }
  return pairs;
}

async function restored(at: string | bigint, output: string = ""): Promise<Record<string, number>> {
  const prefix = `copy${(copies += 1)}/`;
  await rutile(`restore db --add-prefix ${prefix} --verify --at ${at}`).ends(0, output);
  return read(`${prefix}bank/`);
}

/** Waits until the stored log is exact at a time from now on, and returns that time. */
async function caughtUp(): Promise<bigint> {
  const now = await client.timestamp();
  const end = (): bigint =>
    BigInt([...follower.output().matchAll(/"timestamp":"(\d+)".*"gaps":0/g)].at(-1)?.[1] ?? 0);
  await until(follower, () => end() > now);
  return end();
}

const withData = (work: (data: ClusterData) => Promise<unknown>): Promise<unknown> =>
  withRun(
    { endpoints: [cluster.endpoints], options: {}, timeoutMs: PATIENT.timeoutMs },
    { concurrency: 1, gcTtlSeconds: 60, quiet: true },
    (run) => {
      const scope = { mode: "transactional", keyspace: undefined, cf: "default" } as const;
      return work(new ClusterData(run, { ...scope, ...prefixed("") }));
    },
  );

test("a restore to a time in the middle of a bank load has the right total", async () => {
  cluster = await startCluster({ directory: root, pds: 1, stores: 1 });
  const connection = connectTxn(cluster.endpoints);
  ({ client } = connection);
  afterRun(async () => {
    connection.close();
    await Promise.all([...cluster.stores, ...cluster.pds].map((node) => node.kill()));
  });
  const account = (i: number): string => `bank/${10 + (i % ACCOUNTS)}`;
  await client.transaction(async (t) => {
    for (let i = 0; i < ACCOUNTS; i++) await t.put(account(i), `${BALANCE}`);
  }, PATIENT);
  const done = new AbortController();
  const transfer = async (step: number): Promise<void> => {
    for (let i = 0; !done.signal.aborted; i++) {
      await client.transaction(async (t) => {
        for (const [key, amount] of [
          [account(i), -i],
          [account(i + step), i],
        ] as const) {
          await t.put(key, `${Number(text(await t.get(key))) + amount}`);
        }
      }, PATIENT);
      await sleep(40);
    }
  };
  const loading = Promise.all([transfer(7), transfer(11)]);
  let whileDown: Timestamp;
  try {
    follower = rutile(FOLLOW);
    await caughtUp();
    await rutile(FOLLOW).ends(4, "is in use by another process");
    follower.child.kill("SIGKILL");
    await follower.ends("SIGKILL");
    await withData((data) =>
      data.cluster.send(data.backoff(), Key("bank/20"), REPEATABLE, (context) => ({
        method: "SplitRegion",
        request: SplitRegionRequest.make({ context, splitKeys: [Key("bank/20")] }),
      })),
    );
    // A time means the end of its millisecond.
    whileDown = composeTimestamp(physicalOf(await client.timestamp()), 2 ** 18 - 1);
    follower = rutile(FOLLOW);
    await caughtUp();
  } finally {
    done.abort();
    await loading;
  }
  const time = new Date(physicalOf(whileDown)).toISOString();
  const balances = await restored(time, `restored ${ACCOUNTS} keys`);
  assert.is(
    Object.values(balances).reduce((sum, one) => sum + one),
    ACCOUNTS * BALANCE,
  );
  assert.equal(balances, await read("bank/", whileDown));
  assert.not.equal(balances, await read("bank/"));
  await rutile(`backup then --prefix bank/ --timestamp ${time}`).ends(0, `timestamp ${whileDown}`);
});

test("an import and a range deletion are captured, and the times around them refused", async () => {
  const before = await caughtUp();
  const held = await read("bank/", before);
  follower.child.kill("SIGTERM");
  await follower.ends(0);
  await withData(async (data) => {
    const [startKey, endKey] = [Key("bank/10"), Key("bank/15")];
    await data.cluster.send(data.backoff(), startKey, REPEATABLE, (context) => ({
      method: "KvDeleteRange",
      request: DeleteRangeRequest.make({ context, startKey, endKey }),
    }));
    const entry = { key: Key("bank/new"), value: Buffer.from("7"), expiresAt: 0 };
    await data.ingest([entry], await data.now());
  });
  const during = await client.timestamp();
  follower = rutile(FOLLOW);
  await caughtUp();
  follower.child.kill("SIGINT");
  await follower.ends(0, /because of a range deletion/);
  const now = await read("bank/");
  assert.equal([now["10"], now["new"]], [undefined, 7]);
  assert.equal(await Promise.all([restored(before), restored("latest")]), [held, now]);
  await Promise.all([
    rutile(`restore db --at ${during}`).ends(4, /are inexact after .* --allow-inexact/),
    restored(`${during} --allow-inexact`, "are inexact after"),
    rutile("backup db --verify-only").ends(0, /log up to .*\n +up to .* are inexact/),
  ]);
});

test("times outside the log and bad flags are refused, and no temporary files remain", async () => {
  await Promise.all([
    rutile("restore db --at 2020-01-01T00:00:00+01:00").ends(4, "covers the times from"),
    rutile("restore db --at 2020-01-01T00:00:00").ends(2, "a time with its zone"),
    rutile("restore db --at 2020-02-30T00:00:00Z").ends(2, "a time with its zone"),
    rutile("backup raw --raw --follow").ends(2, "cannot be used with"),
    rutile("backup db --follow --prefix other").ends(4, "has a different key range"),
  ]);
  assert.not.match(fs.readdirSync(root).join(), "rutile-restore");
});

test("the command serves what the alerts select, and ends when its directory is removed", async () => {
  const address = `127.0.0.1:${await freePort()}`;
  follower = rutile(`${FOLLOW} --status-addr ${address}`);
  await caughtUp();
  const page = await (await fetch(`http://${address}/metrics`)).text();
  for (const expression of alertExpressions("rutile-log-backup"))
    for (const name of expression.match(/rutile_\w+/g)!) assert.match(page, `\n${name}`);
  assert.match(page, "rutile_log_backup_following 1\n");
  for (const clock of ["oracle", "wall"]) assert.match(page, `lag_seconds{clock="${clock}"} `);
  await Promise.all([
    rutile(`backup other --follow --status-addr ${address}`).ends(4, "the port is in use"),
    rutile(`backup other --status-addr ${address}`).ends(2, "needs --follow"),
    rutile("backup other --follow --status-addr 20190").ends(2, "a host and a port"),
  ]);
  fs.renameSync(join(root, "db"), join(root, "removed"));
  await follower.ends(1, "is missing");
});

test.run();
