/** The programs that `chaos.test.ts` runs under `rutile chaos`: `chaos-program NAME [KEY...]`. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { connectRaw, connectTxn } from "rutile/client";

const [name = "", ...keys] = process.argv.slice(2);
const pd = process.env["RUTILE_PD"] ?? "";
const keyspace = process.env["KEYSPACE"];
const { client: txn } = connectTxn(pd, { keyspace });
const { client: raw } = connectRaw(pd, { keyspace });
const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

async function retried(body: () => Promise<unknown>): Promise<void> {
  for (;;) {
    try {
      await body();
      return;
    } catch (error) {
      console.log(String(error));
      await sleep(100);
    }
  }
}

/** The key names the site of the requests, and its start chooses how it is written. */
async function write(key: string): Promise<void> {
  if (key.startsWith("raw")) return raw.batchPut([1, 2].map((i) => [`${key}/${i}`, "1"]));
  const twoPhases = { onePC: false, asyncCommit: false };
  const one = await txn.begin({ ...twoPhases, pessimistic: key.startsWith("locked") });
  await one.get(key);
  await one.put(`${key}/1`, "1");
  await one.put(`${key}/2`, "1");
  await one.commit();
  return undefined;
}

const PROGRAMS: Readonly<Record<string, () => Promise<unknown>>> = {
  async write() {
    for (const key of keys) await retried(() => write(key));
  },
  async rewrite() {
    do await PROGRAMS["write"]!().then(() => sleep(200));
    while (!existsSync("stop"));
  },
  async verify() {
    for (const key of keys.flatMap((one) => [`${one}/1`, `${one}/2`]))
      if (text(await (key.startsWith("raw") ? raw : txn).get(key)) !== "1")
        throw new Error(`${key} is lost`);
  },
  async expiring() {
    for (const key of keys) await retried(() => raw.put(key, "1", { ttlSeconds: 600 }));
  },
  /** Repeats a deposit whose outcome is unknown. */
  async deposit() {
    await retried(async () => {
      const one = await txn.begin();
      await one.put("balance", `${text(await one.get("balance"))}+`);
      // The cut lasts for longer.
      await one.commit({ timeoutMs: 2000 });
    });
  },
  async audit() {
    const balance = text(await txn.get("balance"));
    if (balance !== "setup+") throw new Error(`the balance is ${balance}`);
  },
  /** Leaves a lock that would live for 20 s. */
  async load() {
    await txn.put("balance", "setup");
    await (await txn.begin({ pessimistic: true })).getForUpdate("balance");
  },
};

await PROGRAMS[name]!();
process.exit(0);
