/**
 * Runs `update.sh` on one of three machines of the last release, with npm, real packages and real
 * nodes. A shell script stands in for `systemctl`. Arguments: a directory, the npm prefix in which
 * the release is installed, its `cli.js` for the other machines, and the new package.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LAST_RELEASE } from "../../../../bench/released.ts";
import { answersOk, startProcess, waitFor } from "../../../../bench/cluster/processes.ts";
import { connectTxn } from "../../../../client/index.ts";
import { RUTILE_VERSION } from "../../../../runtime/version.ts";
import { Network } from "../namespaces/network.ts";
import { DEPLOY, install, systemdNodes } from "./definitions.ts";

const TIMEOUT = { timeoutMs: 120_000 };
const HOSTS = ["node1", "node2", "node3"];
const UNITS = ["rutile-pd", "rutile-store"];
/** Each unit is a script beside this one. The process of one that has ended has no command line. */
const SYSTEMCTL = `#!/bin/sh
cd "$(dirname "$0")"
command=$1
shift
runs() { grep -qs . "/proc/$(cat "$1.pid" 2>/dev/null || echo none)/cmdline"; }
case $command in
  cat) exec cat "$1" ;;
  show-environment) ;;
  show) [ "$1" = --property=MainPID ] || exit 0
    if runs "$3"; then cat "$3.pid"; else echo 0; fi ;;
  start) for unit; do
      runs "$unit" || { "./$unit" >>"$unit.log" 2>&1 & echo $! >"$unit.pid"; }
    done ;;
  stop) for unit; do
      if runs "$unit"; then kill "$(cat "$unit.pid")"; fi
      while runs "$unit"; do sleep 0.1; done
    done ;;
  *) exit 1 ;;
esac`;

const [directory, prefix, releasedCli, newPackage] = process.argv.slice(2) as [
  string,
  string,
  string,
  string,
];
const installed = join(prefix, "bin/rutile");
const network = new Network(directory);
const until = (what: string, probe: () => Promise<boolean>): Promise<void> =>
  waitFor(what, TIMEOUT.timeoutMs, probe);
const toolsOf = (host: string): string => join(directory, host, "bin");
const systemctl = (host: string, ...args: string[]): string =>
  execFileSync(join(toolsOf(host), "systemctl"), args, { encoding: "utf8" });
const installedVersion = (): string => execFileSync(installed, ["-V"], { encoding: "utf8" });
const pids = (): string[] =>
  UNITS.map((unit) => systemctl("node1", "show", "--property=MainPID", "--value", unit));

for (const node of systemdNodes(directory, false)) {
  const { host, args } = install(node, join(directory, node.host));
  network.add(host);
  mkdirSync(toolsOf(host), { recursive: true });
  const rutile = `ip netns exec ${host} node '${host === "node1" ? installed : releasedCli}'`;
  const count = host === "node1" ? 2 : 1;
  const line = args.map((one) => `'${one.replace("=auto", `=${count}`)}'`).join(" ");
  const unit = args[0] === "pd-server" ? "rutile-pd" : "rutile-store";
  writeFileSync(join(toolsOf(host), unit), `#!/bin/sh\nRUTILE_INSECURE=1 exec ${rutile} ${line}`, {
    mode: 0o755,
  });
  writeFileSync(join(toolsOf(host), "systemctl"), SYSTEMCTL, { mode: 0o755 });
}

// Without the third machine's stores, the cluster cannot do without the first.
for (const host of ["node1", "node2"]) systemctl(host, "start", ...UNITS);
systemctl("node3", "start", "rutile-pd");
const { client } = connectTxn(HOSTS.map((host) => `${host}:2379`));
await until("node1 is ready", () => answersOk("http://node1:20180/ready"));
await client.transaction((t) => t.put("key", "value"), TIMEOUT);
const oldPids = pids();

const damaged = join(directory, "damaged.tgz");
writeFileSync(damaged, readFileSync(newPackage).subarray(0, 1000));
assert.notEqual(await update(damaged).status, "0");

const waiting = update(newPackage);
await until("the update waits", async () => waiting.output().includes("waiting:"));
assert.equal(installedVersion(), `rutile ${LAST_RELEASE}\n`);
const killed = (await stores())[0]!.pid;
process.kill(killed, "SIGKILL");
await until("the supervisor has restarted its store", async () =>
  (await stores()).every(({ pid, state }) => pid !== killed && state === "running"),
);
assert.deepEqual(pids(), oldPids);

systemctl("node3", "start", ...UNITS);
assert.equal(await waiting.status, "0", waiting.output());
assert.equal(installedVersion(), `rutile ${RUTILE_VERSION}\n`);
assert.ok(pids().every((pid, i) => pid !== oldPids[i] && pid !== "0\n"));
assert.ok(await answersOk("http://node1:20180/ready"));

// Every quorum now needs the updated machine.
systemctl("node2", "stop", ...UNITS);
const value = await client.transaction((t) => t.get("key"), TIMEOUT);
assert.equal(new TextDecoder().decode(value), "value");

// Without a quorum may-stop has no answer, but a machine that is down needs none.
systemctl("node1", "stop", ...UNITS);
assert.equal(await update().status, "0");
await until("node1 is repaired", () => answersOk("http://node1:2379/health"));
console.log(`updated from ${LAST_RELEASE}`);
process.exit(0);

async function stores(): Promise<{ pid: number; state: string }[]> {
  const response = await fetch("http://node1:20180/status");
  return ((await response.json()) as { stores: { pid: number; state: string }[] }).stores;
}

function update(...args: string[]): { status: Promise<string>; output(): string } {
  const log = join(directory, "update.log");
  writeFileSync(log, "");
  const script = startProcess({
    name: "update.sh",
    file: "sh",
    args: [
      "-c",
      '"$@"; echo "status $?"',
      "sh",
      join(DEPLOY, "systemd/update.sh"),
      "node1",
      ...args,
    ],
    env: {
      PATH: `${toolsOf("node1")}:${join(prefix, "bin")}:${process.env["PATH"]}`,
      RUTILE_PD: HOSTS.map((host) => `${host}:2379`).join(","),
      npm_config_prefix: prefix,
      npm_config_offline: "true",
      npm_config_audit: "false",
    },
    log,
  });
  const output = (): string => readFileSync(log, "utf8");
  // Without a channel, `listening` resolves when the process ends.
  return { status: script.listening.then(() => /status (\d+)\n$/.exec(output())![1]!), output };
}
