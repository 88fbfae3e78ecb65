/**
 * `npm run check -- downtime` measures how long commits wait, and how long calls take, during a few
 * faults: in the simulator, and in the same cluster of real processes in network namespaces.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { whole } from "../../../cli/common/numbers.ts";
import { ISOLATION_NEEDS, isolatedEnv, UNSHARE } from "../../rig/cluster/namespaces/isolate.ts";
import { goClient } from "../../rig/tikv-clients/real-client.ts";

const command = new Command("npm run check -- downtime")
  .argument("[case]", "run only the cases whose name contains this text", "")
  .option("--rounds <n>", "the seeds, and the real trials, of each case", whole(1), 6)
  .parse();
const env = isolatedEnv() ?? command.error(`the comparison ${ISOLATION_NEEDS}`);
const go = await goClient("client-go", "recent.mod");
if ("missing" in go) console.log(`client-go is left out: ${go.missing}`);
const directory = mkdtempSync(join(tmpdir(), "rutile-downtime-"));
const script = fileURLToPath(new URL("compare.js", import.meta.url));
const options = { ...command.opts(), only: command.args[0] ?? "", directory, ...go };
const { status } = spawnSync(
  "unshare",
  [...UNSHARE, process.execPath, script, JSON.stringify(options)],
  { env, stdio: "inherit" },
);
if (status === 0) rmSync(directory, { recursive: true });
else console.error(`logs and data are kept in ${directory}`);
process.exitCode = status ?? 1;
