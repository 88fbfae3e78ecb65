/**
 * The manual's commands that install `rutile`, with each version of npm, after an interruption. The
 * repository has this checkout's `prepare` script, and a build of one file that can be held up.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

/** The version that comes with Node, and the latest. */
export const NPM_VERSIONS: readonly string[] = ["11", "12"];

const BUILD = `
import { mkdirSync, writeFileSync } from "node:fs";
if (process.env.HOLD) {
  writeFileSync(process.env.HOLD, "");
  await new Promise((resolve) => setTimeout(resolve, 600_000));
}
mkdirSync("dist", { recursive: true });
writeFileSync("dist/cli.js", "#!/usr/bin/env node\\nconsole.log('it runs')", { mode: 0o755 });
`;

function makeRepository(root: string, clone: string): void {
  const { name, version, scripts } = JSON.parse(
    readFileSync(join(root, "package.json"), "utf8"),
  ) as { name: string; version: string; scripts: { prepare: string } };
  cpSync(join(root, "scripts/prepare.mjs"), join(clone, "scripts/prepare.mjs"));
  const files = {
    "package.json": JSON.stringify({
      name,
      version,
      bin: { rutile: "dist/cli.js" },
      files: ["dist"],
      scripts: { prepare: scripts.prepare, build: "node build.mjs" },
    }),
    "package-lock.json": JSON.stringify({ lockfileVersion: 3, packages: { "": { name } } }),
    "build.mjs": BUILD,
  };
  for (const [file, text] of Object.entries(files)) writeFileSync(join(clone, file), text);
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.invalid"];
  for (const args of [["init"], ["add", "."], ["commit", "-m", "A package"]])
    execFileSync("git", [...author, ...args], { cwd: clone, stdio: "ignore" });
}

function installBlocks(root: string): string[] {
  const manual = ["README.md", "docs/start/install.md"].map((page) =>
    readFileSync(join(root, page), "utf8"),
  );
  const blocks = [...manual.join("").matchAll(/```sh\n([^`]*npm install --global[^`]*)```/g)];
  assert.ok(blocks.length >= 2, "the manual has commands that install Rutile");
  return blocks.map(([, lines]) => lines!);
}

export async function checkInstall(root: string, folder: string, version: string): Promise<void> {
  const clone = join(folder, "clone");
  mkdirSync(clone, { recursive: true });
  makeRepository(root, clone);
  execFileSync("npm", ["install", "--prefix", folder, `npm@${version}`], { stdio: "ignore" });
  for (const [i, block] of installBlocks(root).entries()) {
    const [prefix, held] = [join(folder, `prefix-${i}`), join(folder, `held-${i}`)];
    const path = [join(folder, "node_modules/.bin"), join(prefix, "bin"), process.env["PATH"]];
    const outer = Object.entries(process.env).filter(([key]) => !key.startsWith("npm_"));
    const env = {
      ...Object.fromEntries(outer),
      PATH: path.join(delimiter),
      npm_config_prefix: prefix,
    };
    const args = [
      "-ec",
      `exec 2>&1\n${block.replace("REPOSITORY_URL", `file://${clone}`)}\nrutile`,
    ];

    const first = spawn("sh", args, { cwd: clone, env: { ...env, HOLD: held }, detached: true });
    let output = "";
    first.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
    const closed = once(first, "close");
    while (!existsSync(held) && first.exitCode === null) await sleep(50);
    assert.equal(first.exitCode, null, output);
    process.kill(-first.pid!, "SIGKILL");
    await closed;
    // npm hides the output of a build from a git URL, as the manual says.
    if (!block.includes("git+")) assert.match(output, /building Rutile/, block);

    assert.match(execFileSync("sh", args, { cwd: clone, env, encoding: "utf8" }), /it runs/);
  }
}
