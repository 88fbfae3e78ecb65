/** Opens a shared database in the given directory, and prints its blocking calls in a second. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "../../../embedded/index.ts";

const database = await open(process.argv[2]!, { shared: true });
// The work of the start goes on after `open` has returned.
await sleep(2000);
let calls = 0;
for (const name of ["stat", "lstat", "fstat", "statfs", "readdir", "read", "access"] as const) {
  const call = fs[`${name}Sync`];
  const counted = (...given: unknown[]): unknown => (calls++, Reflect.apply(call, fs, given));
  Reflect.set(fs, `${name}Sync`, counted);
}
syncBuiltinESMExports();
const begunMs = performance.now();
for (let i = 0; i < 4; i++) await sleep(550);
console.log(String((1000 * calls) / (performance.now() - begunMs)));
await database.close();
