// `show-progress.mjs TEXT COMMAND` runs a silent shell command, and prints TEXT every 10 s meanwhile.
import { spawn } from "node:child_process";

const PERIOD_MS = 10_000;

const [text, command] = process.argv.slice(2);
setInterval(() => console.error(`${text}, ${Math.round(process.uptime())} s`), PERIOD_MS).unref();
spawn(command, { shell: true, stdio: "inherit" }).on("exit", (status) => {
  process.exitCode = status ?? 1;
});
