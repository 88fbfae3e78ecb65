/**
 * A worker thread that creates a database, commits once and closes it. Before each file operation
 * it copies the directory, which is what a kill at that moment would leave.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import { crc32 } from "node:zlib";

export interface Copy {
  readonly directory: string;
  readonly hasCommitted: boolean;
}

const { directory, target } = workerData as { directory: string; target: string };
const copies = new Map<string, Copy>();
let hasCommitted = false;
let isCopying = false;

/** Without the locks: they name this process, which lives. Of the placeholder only its name. */
function copy(): void {
  const entries = fs
    .readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => !name.includes("lock."))
    .map((name) => {
      const hasData = name.includes("/") && !name.includes("placeholder");
      return { name, data: hasData ? fs.readFileSync(join(directory, name)) : Buffer.alloc(0) };
    });
  const state = JSON.stringify([
    hasCommitted,
    entries.map(({ name, data }) => [name, crc32(data)]),
  ]);
  if (copies.has(state)) return;
  const to = join(target, String(copies.size));
  fs.mkdirSync(to);
  for (const { name, data } of entries) {
    if (name.includes("/")) fs.writeFileSync(join(to, name), data);
    else fs.mkdirSync(join(to, name));
  }
  copies.set(state, { directory: to, hasCommitted });
}

const CHANGES = "mkdirSync open openSync writev writevSync ftruncate rename unlink fsync fdatasync";
const calls = fs as unknown as Record<string, (...args: unknown[]) => unknown>;
for (const name of CHANGES.split(" ")) {
  const call = calls[name]!;
  calls[name] = (...args) => {
    const reads = name === "openSync" && ["r", fs.constants.O_RDONLY].includes(args[1] as string);
    if (!isCopying && !reads) {
      isCopying = true;
      copy();
      isCopying = false;
    }
    return call(...args);
  };
}
syncBuiltinESMExports();

const { open } = await import("../../../embedded/index.ts");
const { client, close } = await open(directory);
await client.put("key", "value");
hasCommitted = true;
await close();
parentPort?.postMessage([...copies.values()]);
