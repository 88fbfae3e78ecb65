/** `start.js ENGINE ENTRY DIRECTORY` prints the milliseconds to import, open and commit once. */
import { ENGINES } from "./engines.ts";

const [name, entry = "", directory = ""] = process.argv.slice(2);
const begun = performance.now();
const open = await ENGINES[name as keyof typeof ENGINES](entry);
const imported = performance.now();
const engine = await open(directory);
const opened = performance.now();
await engine.put(["started"], Uint8Array.of(1));
console.log(JSON.stringify([imported - begun, opened - imported, performance.now() - opened]));
await engine.close();
