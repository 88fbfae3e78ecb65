/** The update scripts of `deploy/`, with Kubernetes' own programs and with real packages. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import {
  cliIn,
  commandFilesIn,
  LAST_RELEASE,
  packagedCheckout,
  RELEASES,
  resolveCommit,
} from "../../../bench/released.ts";
import { skip, suite } from "../../harness.ts";
import { DEPLOY } from "../../rig/cluster/deploy/definitions.ts";
import { runIsolated } from "../../rig/cluster/namespaces/isolate.ts";

const test = suite("deploy/: updates");

const NO_HISTORY = "the history lacks release 0.4.0";
const TIMEOUT_MS = 600_000;

test("Kubernetes' pods are updated after the checks, one by one, and broken ones first", () => {
  const programs = process.env["KUBERNETES_BIN"] ?? skip("KUBERNETES_BIN is not set");
  const etcd = process.env["ETCD"] ?? skip("ETCD is not set");
  if (resolveCommit(RELEASES["0.4.0"].commit) === undefined) skip(NO_HISTORY);
  const script = new URL("../../rig/cluster/deploy/kubernetes-update.js", import.meta.url);
  assert.is(runIsolated(script, [programs, etcd], TIMEOUT_MS), "updated from 0.4.0 and 0.5.0\n");
});

test("the variants without TLS serve", () => {
  if (process.env["KUBERNETES_BIN"] === undefined) skip("KUBERNETES_BIN is not set");
  for (const variant of ["compose-insecure", "kubernetes-insecure"])
    assert.is(
      runIsolated(new URL("../../rig/cluster/deploy/run.js", import.meta.url), [variant]),
      "6 nodes serve\n",
    );
});

test("a machine's package is replaced only while its nodes are stopped", () => {
  const released = packagedCheckout(LAST_RELEASE) ?? skip("the history lacks the last release");
  const cwd = mkdtempSync(join(tmpdir(), "rutile-packages-"));
  const npm = (...args: string[]): string =>
    execFileSync("npm", [...args, "--loglevel=error", "--no-audit"], { cwd, encoding: "utf8" });
  /** Packs only the code that nodes and `ctl` run: the other files would triple the time. */
  const install = (root: string, prefix: string): string => {
    const copy = mkdtempSync(join(cwd, "source-"));
    const filter = (path: string): boolean => !/\.(ts|map|tsbuildinfo)$/.test(path);
    for (const path of ["package.json", ...commandFilesIn(root)])
      cpSync(join(root, path), join(copy, path), { recursive: true, filter });
    const file = join(cwd, npm("pack", "--ignore-scripts", copy).trim());
    npm("install", "--global", "--prefer-offline", "--prefix", join(cwd, prefix), file);
    return file;
  };
  try {
    install(released, "global");
    // The script has no network, so this puts the new package's dependencies into npm's cache.
    const newPackage = install(join(DEPLOY, ".."), "unused");
    const script = new URL("../../rig/cluster/deploy/systemd-update.js", import.meta.url);
    const args = [join(cwd, "global"), cliIn(released), newPackage];
    assert.is(runIsolated(script, args, TIMEOUT_MS), `updated from ${LAST_RELEASE}\n`);
  } finally {
    rmSync(cwd, { recursive: true });
  }
});

test.run();
