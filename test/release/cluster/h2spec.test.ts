/** HTTP/2 conformance of a store's port. `H2SPEC` is the path of the h2spec binary. */
import { execFile } from "node:child_process";
import * as assert from "uvu/assert";
import { skip, suite } from "../../harness.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";

const test = suite("cluster/h2spec");

test("a store passes every case of h2spec", async () => {
  const binary = process.env["H2SPEC"] ?? skip("H2SPEC is not set");
  const cluster = await startSmallCluster();
  const [host = "", port = ""] = (cluster.store.endpoints["addr"] ?? "").split(":");
  const output = await new Promise<string>((resolve) => {
    const flags = ["--strict", "--host", host, "--port", port, "--timeout", "5"];
    execFile(binary, flags, (error, stdout) => resolve(stdout || String(error?.message)));
  });
  await cluster.stop();
  assert.match(output, /\d{3} passed, 0 skipped, 0 failed/, output.slice(-4000));
});

test.run();
