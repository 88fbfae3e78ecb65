#!/usr/bin/env node
/**
 * The command line: `rutile COMMAND`. Wrong usage ends with one line that names what is wrong, and
 * status 2.
 */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import {
  commandLine,
  endIfAsked,
  endOnSignalAsProcessOne,
  endWithReader,
  statusOf,
  unsetEmptyVariables,
} from "./common/command-line.ts";
import { ignoreDebugSignal } from "../runtime/debug-signal.ts";
import { suggestCommands } from "./common/suggestions.ts";
import { RUTILE_VERSION } from "../runtime/version.ts";
import type * as Sim from "./sim/sim.ts";

ignoreDebugSignal();
endOnSignalAsProcessOne();
endWithReader();
unsetEmptyVariables();
const program = commandLine("rutile")
  .description("A distributed, transactional key-value database that speaks TiKV's protocol.")
  .version(`rutile ${RUTILE_VERSION}`, "-V, --version", "print the version");

const completes = process.argv[2] === "ctl" && process.argv.includes("completion");

/** Each adds its command. Only the named one is loaded, so a node never loads the tools. */
const COMMANDS = new Map<string, () => Promise<(program: Command) => void | Promise<void>>>([
  ["pd-server", async () => (await import("./server/pd-server.ts")).addPdServer],
  ["tikv-server", async () => (await import("./server/tikv-server.ts")).addTikvServer],
  ["playground", async () => (await import("./playground/command.ts")).addPlayground],
  ["chaos", async () => (await import("./chaos/command.ts")).addChaos],
  ["backup", async () => (await import("./backup/command.ts")).addBackup],
  ["restore", async () => (await import("./backup/command.ts")).addRestore],
  ["cert", async () => (await import("./cert/command.ts")).addCert],
  ["ctl", () => Promise.resolve(addCtl)],
  ["sim", async () => (completes ? (await loadSim()).describeSim : addSim)],
]);

// The help, the suggestion for a misspelled command and the completion need all of them.
const named = completes ? undefined : COMMANDS.get(process.argv[2] ?? "");
const asksForVersion = ["-V", "--version"].includes(process.argv[2] ?? "");
const needed = asksForVersion ? [] : named === undefined ? COMMANDS.values() : [named];
for (const load of needed) await (await load())(program);
suggestCommands(program);

const status = await statusOf(program.parseAsync());
if (status !== 0) process.exitCode = status;
endIfAsked();

/** A command for data, such as `ctl get`, does not load the others, which would double its code. */
async function addCtl(parent: Command): Promise<void> {
  const ctl = (await import("./ctl/commands/live.ts")).addLiveCtl(parent);
  const command = named && ctl.commands.find((one) => one.name() === process.argv[3]);
  if (command === undefined || command.commands.length > 0)
    (await import("./ctl/commands/all.ts")).addOtherCommands(ctl);
}

function addSim(parent: Command): void {
  parent
    .command("sim")
    .description("run scenarios in the simulator; `rutile sim --help` says how")
    .argument("[arguments...]")
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    // The simulator reads its own arguments.
    .action(async (rest: readonly string[]) => (await loadSim()).sim(rest));
}

/**
 * The bundle loads in less than half the time of the simulator's compiled modules, and the package
 * has only the bundle. In a clone, `npm run sim` and `--never-run` take the modules: stack traces
 * and coverage name them, and planted bugs replace them.
 */
function loadSim(): Promise<typeof Sim> {
  const compiled = new URL("sim.js", new URL("sim/", import.meta.url));
  const wantsModules =
    process.env["npm_lifecycle_event"] === "sim" ||
    process.argv.some((argument) => argument.startsWith("--never-run"));
  if (wantsModules && existsSync(compiled)) return import(compiled.href);
  // The cache is executable, so it lies beside the code and not in a directory that all users
  // share. Node does without it if the package is read-only, and prefers `NODE_COMPILE_CACHE`.
  const { enableCompileCache } = process.getBuiltinModule("node:module");
  enableCompileCache(fileURLToPath(new URL("../compile-cache", import.meta.url)));
  return import("./sim/sim.ts");
}
