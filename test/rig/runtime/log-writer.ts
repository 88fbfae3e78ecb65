/**
 * `log-writer DIRECTORY LINES [LOG_FILE]` logs so many lines, and creates the file `logged`. Once
 * the file `stop` exists, it closes its log and creates the file `closed`.
 */
import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { openLog } from "../../../runtime/log.ts";

const [directory = "", lines, path] = process.argv.slice(2);
const logger = openLog("info", path, "json");
logger.log("info", "line", { number: 0 });
// As a node's helper process does, this makes the shared standard error blocking.
spawnSync("true", { stdio: ["ignore", "ignore", "inherit"] });
logger.reopen();
for (let number = 1; number < Number(lines); number++)
  logger.log("info", "line", { number, padding: "x".repeat(number % 100 === 0 ? 9000 : 900) });
writeFileSync(join(directory, "logged"), "");
while (!existsSync(join(directory, "stop"))) await sleep(20);
logger.close();
writeFileSync(join(directory, "closed"), "");
