/**
 * An application for `cluster/embedded.test.ts`: `writer.js DIRECTORY COMMITS VALUE_BYTES`. Each
 * transaction writes a row and the count of rows, and is printed when it has committed.
 */
import { randomBytes } from "node:crypto";
import { readdirSync, writeSync } from "node:fs";
import { runInNewContext } from "node:vm";
import { type ClientError, open } from "../../../embedded/index.ts";
import { eventually } from "../runtime/eventually.ts";

const [directory = "", commits, valueBytes] = process.argv.slice(2);
const print = (line: string): void => void writeSync(1, `${line}\n`);
const printError = ({ reason, message }: ClientError): void => print(`${reason}: ${message}`);
/** An open database has one listener for `exit`, which removes the sockets of its locks. */
const listeners = (): string =>
  process
    .eventNames()
    .filter((name) => name !== "exit")
    .map(String)
    .join();
const exitListeners = process.listenerCount("exit");

const before = listeners();
let workers = 0;
const countWorker = (): void => void (workers += 1);
process.on("worker", countWorker);
const { client, close } = await open(directory, { memoryBytes: 16 << 20 });
try {
  for (let i = 0; i < Number(commits); i++) {
    const count = await client.transaction(async (t) => {
      const next = Number(new TextDecoder().decode(await t.get("count"))) + 1;
      // Rows in key order would never need a compaction.
      await t.put(`row/${next % 10}/${next}`, randomBytes(Number(valueBytes)));
      await t.put("count", String(next));
      return next;
    });
    print(`committed ${count}`);
  }
  const tables = (): number =>
    readdirSync(`${directory}/store`).filter((f) => f.startsWith("table-")).length;
  await eventually("tables are compacted", () => workers > 0 && tables() <= 4);
  process.off("worker", countWorker);
  const sockets = process.getActiveResourcesInfo().filter((name) => /TCP|UDP|Process/.test(name));
  const hasFlag = runInNewContext("typeof gc") !== "undefined";
  const hasListeners = listeners() !== before || process.listenerCount("exit") > exitListeners + 1;
  print(JSON.stringify({ sockets, hasFlag, hasListeners }));
} catch (error) {
  printError(error as ClientError);
  await client.timestamp().catch(printError);
}
await close();
if (process.listenerCount("exit") > exitListeners) print("a listener for exit is left");
