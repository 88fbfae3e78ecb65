/**
 * The program whose faults the folders `RELEASE/chaos` hold: `chaos-program CLI STOP_FILE`.
 * It uses the client beside `CLI`, and writes to several tables in turn until the file exists. It
 * fails if an acknowledged write is lost. The schedules name its requests, so do not change those.
 */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { moduleOf } from "../../../bench/released.ts";
import type * as Client from "../../../client/index.ts";

const [cli = "", stopFile = ""] = process.argv.slice(2);
const library = moduleOf(cli, "client");
const { connectRaw, connectTxn } = (await import(library.href)) as typeof Client;
const pd = process.env["RUTILE_PD"] ?? "";
const { client: txn } = connectTxn(pd);
const { client: raw } = connectRaw(pd);

const TWO_PHASES = { onePC: false, asyncCommit: false };
/** A short timeout leaves time for more faults. */
const SHORT = { timeoutMs: 1000 };

const transact = (options: Client.TransactionOptions) => async (keys: readonly string[]) => {
  const one = await txn.begin({ ...options, ...SHORT });
  await one.get(keys[0]!, SHORT);
  for (const key of keys) await one.put(key, "1", SHORT);
  await one.commit(SHORT);
};

const WRITERS: Readonly<Record<string, (keys: readonly string[]) => Promise<void>>> = {
  account: transact(TWO_PHASES),
  order: transact({ ...TWO_PHASES, pessimistic: true }),
  stock: transact({ onePC: false }),
  user: transact({}),
  rawcache: (keys) =>
    raw.batchPut(
      keys.map((key) => [key, "1"]),
      SHORT,
    ),
};

const acknowledged: string[] = [];
for (let round = 0; !existsSync(stopFile); round++) {
  for (const [table, write] of Object.entries(WRITERS)) {
    const keys = [`${table}/${round}/1`, `${table}/${round}/2`];
    await write(keys).then(
      () => acknowledged.push(...keys),
      () => undefined,
    );
  }
  await sleep(10);
}

for (const key of acknowledged) {
  const read = () => (key.startsWith("raw") ? raw : txn).get(key).catch(() => "failed" as const);
  let value = await read();
  while (value === "failed") value = await read();
  if (value === undefined) throw new Error(`${key} is lost`);
}
process.exit(0);
