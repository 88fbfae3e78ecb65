/**
 * The moves of docs/operate/br.md that need neither TiDB nor BR, between Rutile and the real
 * programs that `TIKV_SERVER` and `PD_SERVER` name.
 */
import { execFile } from "node:child_process";
import * as assert from "uvu/assert";
import { CURRENT_CLI } from "../../bench/released.ts";
import { connectRaw, connectTxn, type KeyValue } from "../../client/index.ts";
import { afterRun, suite } from "../harness.ts";
import { temporaryDirectory } from "../rig/br/rocksdb.ts";
import { eventually } from "../rig/runtime/eventually.ts";
import { tikvPrograms } from "../rig/tikv-comparison/programs.ts";
import { type Settings, startRutile, startTikv } from "../rig/tikv-comparison/systems.ts";

const test = suite("outside/moves between TiKV and Rutile");
const directory = temporaryDirectory();
const KEYS = 3000;
const TTL: Settings = { store: { "storage.enable-ttl": true } };

async function start(name: "TiKV" | "Rutile", settings: Settings = {}) {
  const programs = tikvPrograms();
  const system = await (name === "TiKV" ? startTikv(programs, settings) : startRutile(settings));
  const [txn, raw] = [connectTxn(system.pd), connectRaw(system.pd)];
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => (txn.close(), raw.close(), (stopped ??= system.stop()));
  afterRun(stop);
  /** Resolves to the status and the output. */
  const attempt = (command: string): Promise<string> =>
    new Promise((resolve) => {
      const args = [CURRENT_CLI, ...command.split(" "), "--pd", system.pd];
      execFile(process.execPath, args, { cwd: directory }, (error, out, err) =>
        resolve(`status ${error?.code ?? 0}: ${out}${err}`),
      );
    });
  const run = async (command: string): Promise<void> =>
    assert.match(await attempt(command), /^status 0:/);
  return { ...system, txn: txn.client, raw: raw.client, attempt, run, [Symbol.asyncDispose]: stop };
}

type Side = Awaited<ReturnType<typeof start>>;

/** Binary keys, and values on both sides of the 255 bytes above which TiKV stores them apart. */
const PAIRS = Array.from({ length: KEYS }, (_, i) => {
  const key = Uint8Array.of(97 + (i % 3), i >> 8, i & 255);
  return [key, new Uint8Array([1, 40, 255, 256, 3000][i % 5]!).fill(i)] as const;
});

const listed = (pairs: AsyncIterable<KeyValue>): Promise<string[]> =>
  Array.fromAsync(pairs, ({ key, value }) => `${key.toHex()}=${value.toHex()}`);

const transactional = async ({ txn }: Side): Promise<string[]> =>
  listed((await txn.snapshot()).scan());

async function split({ pd }: Side, keys: readonly string[]): Promise<void> {
  const body = JSON.stringify({ split_keys: keys, retry_limit: 10 });
  const reply = await fetch(`http://${pd}/pd/api/v1/regions/split`, { method: "POST", body });
  assert.match(await reply.text(), /"processed-percentage": ?100/);
}

/** Whether PD has a service safe point other than that of the collector. */
async function holdsGc({ pd }: Side): Promise<boolean> {
  const text = await (await fetch(`http://${pd}/pd/api/v1/gc/safepoint`)).text();
  return /"service_id": ?"(?!gc_worker)/.test(text);
}

async function runHoldingGc(tikv: Side, command: string): Promise<void> {
  await Promise.all([tikv.run(command), eventually(`${command} holds GC`, () => holdsGc(tikv))]);
  assert.is(await holdsGc(tikv), false);
}

test("transactional keys move from TiKV by a backup, and back by an export", async () => {
  await using tikv = await start("TiKV");
  for (let i = 0; i < KEYS; i += 500)
    await tikv.txn.transaction((t) => Promise.all(PAIRS.slice(i, i + 500).map((p) => t.put(...p))));
  await tikv.txn.transaction((t) => Promise.all(PAIRS.slice(0, 100).map(([key]) => t.delete(key))));
  await split(tikv, ["6200000000000000f8", "6300000000000000f8"]);
  const expected = await transactional(tikv);
  assert.is(expected.length, KEYS - 100);

  await using rutile = await start("Rutile");
  await runHoldingGc(tikv, "backup saved --transactional");
  await rutile.run("restore saved --verify");
  assert.equal(await transactional(rutile), expected);
  assert.match(
    await tikv.attempt("backup followed --transactional --follow"),
    /^status [^0].*TiKV/s,
  );

  await using exported = await start("Rutile");
  await runHoldingGc(tikv, "ctl export in.jsonl --transactional");
  await exported.run("ctl import in.jsonl");
  assert.equal(await transactional(exported), expected);

  await using back = await start("TiKV");
  assert.match(await back.attempt("restore saved"), /^status [^0].*TiKV.*ctl import/s);
  await rutile.run("ctl export back.jsonl --transactional");
  await back.run("ctl import back.jsonl");
  assert.equal(await transactional(back), expected);
});

test("a backup of TiKV without flags has its transactional keys", async () => {
  await using tikv = await start("TiKV");
  await tikv.txn.transaction((t) => Promise.all(PAIRS.slice(0, 50).map((p) => t.put(...p))));
  await using rutile = await start("Rutile");
  await tikv.run("backup plain");
  await rutile.run("restore plain");
  assert.equal(await transactional(rutile), await transactional(tikv));
  assert.equal(await listed(rutile.raw.scan()), []);
});

test("a TiKV that has split at raw keys is read whole, and its backup names PD's metadata", async () => {
  await using tikv = await start("TiKV");
  const keys = ["account/1", "session", "session/", "session/5000", "session0", "user/1", "user/2"];
  await tikv.txn.transaction((t) => Promise.all(keys.map((key) => t.put(key, "v"))));
  const expected = await transactional(tikv);
  await tikv.raw.put("session/5000", "v");
  // PD passes these to the stores as borders. The last lies just above the user key `user/1`.
  const borders = ["b", "session/5000", "user/1\0\0\u00fe"];
  await split(
    tikv,
    borders.map((border) => Buffer.from(border, "latin1").toString("hex")),
  );
  assert.equal(await transactional(tikv), expected);
  assert.equal(await listed(tikv.txn.scan({ reverse: true })), expected.toReversed());

  const said = await tikv.attempt("backup split --transactional");
  assert.match(said, /^status 0:.*\b7 transactional keys/s);
  assert.match(said, "not in the backup: TiKV's placement rules, region labels");
  await tikv.run("ctl export split.jsonl --transactional");
  for (const command of ["restore split", "ctl import split.jsonl"]) {
    await using rutile = await start("Rutile");
    await rutile.run(command);
    assert.equal(await transactional(rutile), expected);
  }
  tikv.assertRunning();
});

test("a watch holds TiKV's garbage collection back until it ends", async () => {
  await using tikv = await start("TiKV");
  const from = await tikv.txn.timestamp();
  await tikv.txn.put("a", "1");
  for await (const { changes } of tikv.txn.watch({ from })) {
    assert.is(changes.length, 1);
    await eventually("the watch has a service safe point", () => holdsGc(tikv));
    break;
  }
  await eventually("the point is removed", async () => !(await holdsGc(tikv)));
});

test("raw keys move in both directions, and a TTL's question does not end TiKV", async () => {
  await using tikv = await start("TiKV");
  await tikv.raw.batchPut(PAIRS);
  const expected = await listed(tikv.raw.scan());
  assert.is(expected.length, KEYS);
  assert.is(await tikv.raw.ttl(PAIRS[0]![0]), 0);
  assert.match(await tikv.attempt("backup raw --raw"), /^status [^0].*TiKV.*ctl export/s);

  await using rutile = await start("Rutile");
  await tikv.run("ctl export raw-in.jsonl --raw");
  await rutile.run("ctl import raw-in.jsonl --raw");
  assert.equal(await listed(rutile.raw.scan()), expected);

  await using back = await start("TiKV");
  await rutile.run("ctl export raw-back.jsonl --raw");
  await back.run("ctl import raw-back.jsonl --raw");
  assert.equal(await listed(back.raw.scan()), expected);
  tikv.assertRunning();
});

test("expiring raw keys are not moved without their expiry", async () => {
  await using tikv = await start("TiKV", TTL);
  await tikv.raw.put("session", "1", { ttlSeconds: 9000 });
  assert.ok((await tikv.raw.ttl("session"))! > 8000);
  assert.match(await tikv.attempt("ctl export ttl.jsonl --raw"), /^status [^0].*br backup raw/s);

  await using rutile = await start("Rutile", TTL);
  await rutile.raw.put("other", "1", { ttlSeconds: 9000 });
  await rutile.run("ctl export ttl-back.jsonl --raw");
  assert.match(await tikv.attempt("ctl import ttl-back.jsonl --raw"), /^status [^0].*is TiKV/s);
  assert.is(await tikv.raw.get("other"), undefined);
});

test.run();
