/**
 * `starting-process.js DIRECTORY NAME PUTS END` opens a shared database, and writes the keys
 * `NAME/0`, `NAME/1` and so on. It prints each acknowledged key, and after `PUTS` of them, or when
 * its input ends, calls `close` or `process.exit`.
 */
import { writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type * as Embedded from "../../../embedded/index.ts";

const [directory, name, puts, end] = process.argv.slice(2) as [string, string, string, string];
const bundle = new URL("../../../bundle/embedded.js", import.meta.url);
const { open } = (await import(bundle.href)) as typeof Embedded;
const { client, close } = await open(directory, { shared: true });
process.stdin.resume();
for (let i = 0; i < Number(puts) && !process.stdin.readableEnded; i++) {
  await client.put(`${name}/${i}`, "value");
  writeSync(1, `${name}/${i}\n`);
  await sleep(20);
}
if (end === "exit") process.exit();
await close();
process.stdin.destroy();
