/**
 * Runs a script in new user, network, mount and PID namespaces. It has no route to the outside, and
 * its processes, links and firewall rules end with it.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { skip } from "../../../harness.ts";

export const UNSHARE: readonly string[] = ["-Urnmpf", "--mount-proc", "--kill-child"];
const PROBE = "ip link add type bridge && ip link add type veth && nft add table ip a";

export const ISOLATION_NEEDS = "needs user namespaces, iproute2 and nftables";

/** The environment for `unshare`, or undefined if this machine cannot isolate a script. */
export function isolatedEnv(): NodeJS.ProcessEnv | undefined {
  const env = { ...process.env, PATH: `${process.env["PATH"]}:/usr/sbin:/sbin` };
  const { status } = spawnSync("unshare", [...UNSHARE, "sh", "-c", PROBE], { env });
  return status === 0 ? env : undefined;
}

/**
 * The script's first argument is a new directory, which is kept if it fails. Returns its output.
 */
export function runIsolated(script: URL, args: readonly string[], timeoutMs = 300_000): string {
  const env = isolatedEnv() ?? skip(ISOLATION_NEEDS);
  const directory = mkdtempSync(join(tmpdir(), "rutile-hosts-"));
  const { status, signal, stdout, stderr } = spawnSync(
    "unshare",
    [...UNSHARE, process.execPath, fileURLToPath(script), directory, ...args],
    { env, encoding: "utf8", timeout: timeoutMs, killSignal: "SIGKILL" },
  );
  assert.is(signal ?? status, 0, `${stdout}${stderr}\nlogs and data are kept in ${directory}`);
  rmSync(directory, { recursive: true });
  return stdout;
}
