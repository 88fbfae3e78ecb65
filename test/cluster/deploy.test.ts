import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { skip, suite } from "../harness.ts";
import { DEPLOY, readDeployFile } from "./deploy/definitions.ts";
import { runIsolated } from "./namespaces/isolate.ts";

const test = suite("deploy/");

const run = (deployment: string): string =>
  runIsolated(new URL("deploy/run.js", import.meta.url), [deployment]);

test("the compose file's nodes serve, with every metric that the alerts and the board name", () => {
  assert.is(run("compose"), "6 nodes serve\n");
});

test("the StatefulSets' nodes pass their probes, and rejoin from another IP address", () => {
  assert.is(run("kubernetes"), "4 nodes serve\n");
});

test("Kubernetes does not stop pods by itself after an update", () => {
  for (const file of ["pd.yaml", "store.yaml"])
    assert.match(readDeployFile(`kubernetes/${file}`), "\n  updateStrategy: { type: OnDelete }\n");
});

/** The calls of an update script to its tools, of which `may-stop` refuses the node `refused`. */
function callsOf(script: string, args: readonly string[], refused: string): string {
  const directory = mkdtempSync(join(tmpdir(), "rutile-update-"));
  const tool = `#!/bin/sh
case "$*" in
  "get pods"*) echo a b c ;;
  *"may-stop ${refused} "*) exit 1 ;;
  *) echo "\${0##*/} $*" ;;
esac`;
  for (const name of ["kubectl", "npm", "rutile", "systemctl"])
    writeFileSync(join(directory, name), tool, { mode: 0o755 });
  const env = { PATH: `${directory}:${process.env["PATH"]}` };
  const { status, stdout } = spawnSync(script, args, { cwd: DEPLOY, env, encoding: "utf8" });
  rmSync(directory, { recursive: true });
  return `${status} ${stdout}`;
}

test("an update stops a node only after may-stop, and ends at the first refusal", () => {
  const pods = callsOf("kubernetes/update.sh", [], "b");
  assert.match(pods, /^1 .*may-stop a .*\nkubectl delete pod a\nkubectl wait [^\n]*pod\/a\n$/s);
  assert.match(callsOf("systemd/update.sh", ["a"], "b"), /^0 rutile ctl may-stop a .*\nsystemctl/);
  assert.is(callsOf("systemd/update.sh", ["b"], "b"), "1 ");
});

test("the systemd units' nodes serve with the sample configuration", () => {
  assert.is(run("systemd"), "6 nodes serve\n");
});

test("Prometheus accepts the configuration, and each alert fires only on its condition", () => {
  for (const args of [
    ["check", "config", "prometheus/prometheus.yml"],
    ["test", "rules", "../test/cluster/deploy/alerts.yml"],
  ]) {
    const result = spawnSync("promtool", args, { cwd: DEPLOY, encoding: "utf8" });
    if (result.error !== undefined) skip("promtool is not installed");
    assert.is(result.status, 0, result.stdout + result.stderr);
  }
});

test.run();
