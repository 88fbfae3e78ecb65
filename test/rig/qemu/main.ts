/**
 * Follows the manual for systemd on Debian under QEMU, with TLS, permissions and encryption. Each
 * boot (`boots.sh`) ends with a power cut. Its disk is kept, so `--from` can repeat the later ones.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Command, Option } from "commander";
import { ROOT } from "../docs/pages.ts";
import { buildCheckDisk, buildPackages, buildSystemDisk, run } from "./disks.ts";
import { boot } from "./qemu.ts";

const BOOTS = ["install", "upgrade", "traffic", "verify"];
/** The power is cut after so many acknowledged transactions, while others are in flight. */
const TRANSACTIONS = 300;

const command = new Command("guest")
  .option("--dir <directory>", "where the disks are kept", join(ROOT, ".checks/guest"))
  .addOption(
    new Option("--from <boot>", "continue an earlier run, with its packages").choices(BOOTS),
  )
  .parse();
const { dir, from } = command.opts<{ dir: string; from?: string }>();
const directory = resolve(dir);

async function passes(name: string): Promise<boolean> {
  const index = BOOTS.indexOf(name);
  const before = `${BOOTS[index - 1] ?? "debian"}.img`;
  if (!existsSync(join(directory, before))) command.error(`${dir} has no ${before}: omit --from`);
  run(directory, "cp", before, `${name}.img`);
  buildCheckDisk(directory);
  const acknowledged: number[] = [];
  let status: string | undefined;
  await boot(directory, name, index + 1, (line) => {
    const id = /guest: acknowledged (\d+)\./.exec(line)?.[1];
    if (id === undefined) console.log(`${Math.round(process.uptime())} s, ${name}: ${line}`);
    else acknowledged.push(Number(id));
    status ??= /guest: status (\d+)/.exec(line)?.[1];
    return status !== undefined || acknowledged.length >= TRANSACTIONS;
  });
  if (name !== "traffic") return status === "0";
  writeFileSync(join(directory, "check/acknowledged"), JSON.stringify(acknowledged));
  return status === undefined && acknowledged.length >= TRANSACTIONS;
}

if (process.arch !== "x64") command.error("the guest runs this machine's Node, which must be x64");
for (const program of ["qemu-system-x86_64", "mmdebstrap", "mke2fs"]) {
  if (spawnSync(program, ["--version"]).error !== undefined)
    command.error(`${program} is not in PATH: install qemu-system-x86, mmdebstrap and e2fsprogs`);
}
if (from === undefined) {
  mkdirSync(directory, { recursive: true });
  buildSystemDisk(directory);
  buildPackages(directory);
}
let passed = 0;
for (const name of BOOTS.slice(BOOTS.indexOf(from ?? "install"))) {
  if (!(await passes(name))) {
    console.log(`FAIL: the boot "${name}"; --from ${name} repeats it\n${passed} passed, 1 failed`);
    process.exit(1);
  }
  passed += 1;
}
console.log(`${passed} passed, 0 failed`);
