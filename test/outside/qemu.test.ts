/**
 * Follows the manual for systemd on Debian under QEMU, with TLS, permissions and encryption. Each
 * boot (`boots.sh`) ends with a power cut. Its disk is kept, so `QEMU_FROM` can repeat the later
 * ones.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { suite, tally } from "../harness.ts";
import { ROOT } from "../rig/docs/pages.ts";
import { buildCheckDisk, buildPackages, buildSystemDisk, run } from "../rig/qemu/disks.ts";
import { boot } from "../rig/qemu/qemu.ts";

const BOOTS = ["install", "upgrade", "traffic", "verify"];
/** The power is cut after so many acknowledged transactions, while others are in flight. */
const TRANSACTIONS = 300;

const test = suite("Debian under QEMU");

/** The disks are kept here. */
const directory = resolve(process.env["QEMU_DIR"] ?? join(ROOT, ".checks/qemu"));
/** Continues an earlier run at this boot, with that run's packages. */
const from = process.env["QEMU_FROM"];

async function passes(name: string): Promise<boolean> {
  const index = BOOTS.indexOf(name);
  const before = `${BOOTS[index - 1] ?? "debian"}.img`;
  if (!existsSync(join(directory, before)))
    throw new Error(`${directory} has no ${before}: unset QEMU_FROM`);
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

test.withChecks("the manual's steps for systemd survive an upgrade and power cuts", async () => {
  if (process.arch !== "x64")
    throw new Error("the guest runs this machine's Node, which must be x64");
  if (from !== undefined && !BOOTS.includes(from))
    throw new Error(`QEMU_FROM must be one of ${BOOTS.join(", ")}`);
  for (const program of ["qemu-system-x86_64", "mmdebstrap", "mke2fs"]) {
    if (spawnSync(program, ["--version"]).error !== undefined)
      throw new Error(
        `${program} is not in PATH: install qemu-system-x86, mmdebstrap and e2fsprogs`,
      );
  }
  if (from === undefined) {
    mkdirSync(directory, { recursive: true });
    buildSystemDisk(directory);
    buildPackages(directory);
  }
  for (const name of BOOTS.slice(BOOTS.indexOf(from ?? "install"))) {
    const title = `the boot "${name}"`;
    if (!(await passes(name))) return tally.failed(title, `QEMU_FROM=${name} repeats it`);
    tally.passed(title);
  }
});

test.run();
