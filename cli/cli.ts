#!/usr/bin/env node
/**
 * The command line: `rutile COMMAND`. Wrong usage ends with one line that names what is wrong, and
 * status 2. This is the one module that imports both the node and the simulator; it compiles to
 * `dist/runtime/cli.js`, the released path of the binary.
 * Its imports end in `.js` because the compiler does not rewrite them for another output folder.
 */
import { commandLine, endWithReader, statusOf } from "../runtime/cli/command-line.js";
import { addCtl } from "../runtime/cli/ctl.js";
import { RUTILE_VERSION } from "../runtime/version.js";

endWithReader();
const program = commandLine("rutile")
  .description("A distributed, transactional key-value database that speaks TiKV's protocol.")
  .version(`rutile ${RUTILE_VERSION}`, "-V, --version", "print the version");

// Scripts run `ctl` often, and loading the servers would double its start-up time.
if (process.argv[2] !== "ctl") {
  (await import("../runtime/cli/pd-server.js")).addPdServer(program);
  (await import("../runtime/cli/tikv-server.js")).addTikvServer(program);
  (await import("../runtime/cli/playground.js")).addPlayground(program);
  const { addBackup, addRestore } = await import("../runtime/cli/backup.js");
  addBackup(program);
  addRestore(program);
}
addCtl(program);
program
  .command("sim")
  .description("run scenarios in the simulator; `rutile sim --help` says how")
  .argument("[arguments...]")
  .helpOption(false)
  .allowUnknownOption()
  .passThroughOptions()
  // The simulator reads its own arguments, and no node should have to load it.
  .action(async (rest: readonly string[]) => (await import("../simhost/cli/sim.js")).sim(rest));

const status = await statusOf(program.parseAsync());
if (status !== 0) process.exitCode = status;
