import { spawnSync } from "node:child_process";
import * as assert from "uvu/assert";
import { skip, suite } from "../../harness.ts";
import { DEPLOY } from "../../rig/cluster/deploy/definitions.ts";
import { runIsolated } from "../../rig/cluster/namespaces/isolate.ts";

const test = suite("deploy/");

const run = (deployment: string): string =>
  runIsolated(new URL("../../rig/cluster/deploy/run.js", import.meta.url), [deployment]);

test("the compose file's nodes serve, with every metric that the alerts and the board name", () => {
  assert.is(run("compose"), "6 nodes serve\n");
});

test("the StatefulSets' nodes pass their probes, and rejoin from another IP address", () => {
  assert.is(run("kubernetes"), "4 nodes serve\n");
});

test("the systemd units' nodes serve with the sample configuration", () => {
  assert.is(run("systemd"), "6 nodes serve\n");
});

test("Prometheus accepts the configuration, and each alert fires only on its condition", () => {
  for (const args of [
    // The full check would look for the certificates.
    ["check", "config", "--syntax-only", "prometheus/prometheus.yml"],
    ["check", "config", "prometheus/insecure.yml"],
    ["test", "rules", "../test/rig/cluster/deploy/alerts.yml"],
  ]) {
    const result = spawnSync("promtool", args, { cwd: DEPLOY, encoding: "utf8" });
    if (result.error !== undefined) skip("promtool is not installed");
    assert.is(result.status, 0, result.stdout + result.stderr);
  }
});

test.run();
