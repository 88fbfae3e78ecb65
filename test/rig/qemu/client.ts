/**
 * Runs in the guest, with the installed package. `write` commits pairs of keys until the power is
 * cut, and prints each acknowledgement. `verify FILE` looks for the transactions listed in FILE.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type * as Client from "../../../client/index.ts";

const PACKAGE = "rutile/client";
const WRITERS = 8;
const VALUE = "unencrypted-value";

const { connectTxn } = (await import(PACKAGE)) as typeof Client;
const pem = (name: string): Buffer => readFileSync(`certs/${name}.pem`);
const tls = { ca: pem("ca"), cert: pem("admin"), key: pem("admin-key") };
const { client } = connectTxn("https://node1:2379", { tls });
let next = 0;

async function write(): Promise<never> {
  for (;;) {
    const id = next++;
    await client.transaction(async (t) => {
      await t.put(`first/${id}`, `${VALUE} ${id}`);
      await t.put(`second/${id}`, `${VALUE} ${id}`);
    });
    console.log(`guest: acknowledged ${id}.`);
  }
}

async function verify(acknowledged: readonly number[]): Promise<void> {
  const stored = new Map<string, string>();
  const decoder = new TextDecoder();
  await client.transaction(async (t) => {
    for await (const { key, value } of t.scan({}))
      stored.set(decoder.decode(key), decoder.decode(value));
  });
  assert.equal(stored.get("before-upgrade"), VALUE);
  for (const id of acknowledged) assert.equal(stored.get(`first/${id}`), `${VALUE} ${id}`);
  // A transaction without an acknowledgement is also whole or absent.
  for (const [, id] of Array.from(stored.keys(), (key) => key.split("/")))
    assert.equal(stored.get(`first/${id}`), stored.get(`second/${id}`));
  console.log(`all ${acknowledged.length} acknowledged transactions are stored`);
}

if (process.argv[2] === "write") await Promise.all(Array.from({ length: WRITERS }, write));
else await verify(JSON.parse(readFileSync(process.argv[3]!, "utf8")) as number[]);
process.exit(0);
