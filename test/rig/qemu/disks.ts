/**
 * Builds the guest's disks: Debian with this machine's Node and npm, and the files of the check.
 */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, realpathSync } from "node:fs";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  commandFilesIn,
  packagedCheckout,
  type Release,
  RELEASES,
} from "../../../bench/released.ts";
import { RUTILE_VERSION } from "../../../runtime/version.ts";
import { read, ROOT } from "../docs/pages.ts";

const SOURCES = join(ROOT, "test/rig/qemu");

/** The shell blocks that the guest runs as printed: their page, and a text that only they have. */
const MANUAL = {
  install: ["deployment", "useradd"],
  certificates: ["deployment", "node-key.pem"],
  "master-key": ["encryption", "openssl rand"],
  settings: ["deployment", "security.toml"],
  variables: ["deployment", "export RUTILE_PD"],
  start: ["deployment", "systemctl enable"],
  upgrade: ["deployment", "systemd/update.sh"],
} as const;

export const run = (cwd: string, program: string, ...args: string[]): string =>
  execFileSync(program, args, {
    cwd,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  }).trim();

/** Writes `debian.img`, on which Rutile is not installed. Debian's files are made only once. */
export function buildSystemDisk(directory: string): void {
  if (!existsSync(join(directory, "vmlinuz"))) run(directory, "bash", `${SOURCES}/debian.sh`, ".");
  const root = join(directory, "root");
  const npm = join(realpathSync(run(root, "sh", "-c", "command -v npm")), "../..");
  cpSync(process.execPath, join(root, "usr/local/bin/node"));
  mkdirSync(join(root, "usr/local/lib/node_modules"), { recursive: true });
  run(root, "cp", "-ruLT", npm, "usr/local/lib/node_modules/npm");
  run(root, "ln", "-sf", "../lib/node_modules/npm/bin/npm-cli.js", "usr/local/bin/npm");
  run(ROOT, "cp", "-ru", "--parents", ...dependencies(), root);
  cpSync(join(SOURCES, "check.service"), join(root, "etc/systemd/system/check.service"));
  writeFileSync(join(root, "etc/hostname"), "node1\n");
  writeFileSync(join(root, "etc/hosts"), "127.0.0.1 localhost node1\n");
  rmSync(join(directory, "debian.img"), { force: true });
  run(directory, "mke2fs", "-qt", "ext4", "-d", "root", "debian.img", "16G");
}

/** The guest has no registry, so every installation finds these in `/node_modules`. */
function dependencies(): string[] {
  const { packages } = JSON.parse(read("package-lock.json")) as {
    packages: Record<string, { dev?: true; devOptional?: true; link?: true }>;
  };
  return Object.entries(packages)
    .filter(
      ([path, one]) =>
        path.startsWith("node_modules/") && !(one.dev ?? one.devOptional ?? one.link),
    )
    .map(([path]) => path);
}

/** Packs this build, and the last release with another version. */
export function buildPackages(directory: string): void {
  const release = Object.keys(RELEASES).findLast((one) => one !== RUTILE_VERSION) as Release;
  const released = packagedCheckout(release);
  if (released === undefined) throw new Error(`the history lacks release ${release}`);
  mkdirSync(join(directory, "check"), { recursive: true });
  pack(directory, "old.tgz", released);
  pack(directory, "new.tgz", ROOT);
}

/** Packs only the code, without dependencies, because each file is costly under emulation. */
function pack(directory: string, file: string, checkout: string): void {
  const files = commandFilesIn(checkout);
  const copy = join(directory, "package");
  rmSync(copy, { recursive: true, force: true });
  for (const path of files) cpSync(join(checkout, path), join(copy, path), { recursive: true });
  const manifest = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as object;
  const omitted = { scripts: {}, dependencies: {}, peerDependencies: {} };
  writeFileSync(join(copy, "package.json"), JSON.stringify({ ...manifest, ...omitted }));
  run(directory, "tar", "-czf", `check/${file}`, "package");
}

/** Writes `check.tar`, which the guest unpacks at each boot. */
export function buildCheckDisk(directory: string): void {
  const check = join(directory, "check");
  mkdirSync(join(check, "manual"), { recursive: true });
  for (const [name, [page, text]] of Object.entries(MANUAL)) {
    const blocks = read(`docs/operate/${page}.md`).match(/(?<=^```sh\n)[^`]*/gm) ?? [];
    const found = blocks.filter((block) => block.includes(text));
    if (found.length !== 1) throw new Error(`${page}.md has ${found.length} blocks with "${text}"`);
    writeFileSync(join(check, `manual/${name}.sh`), found[0]!);
  }
  cpSync(join(ROOT, "deploy"), join(check, "deploy"), { recursive: true });
  cpSync(join(SOURCES, "boots.sh"), join(check, "boots.sh"));
  cpSync(new URL("client.js", import.meta.url), join(check, "client.js"));
  writeFileSync(join(check, "package.json"), '{ "type": "module" }');
  run(check, "tar", "-cf", "../check.tar", ".");
  run(directory, "truncate", "--size=%1M", "check.tar");
}
