/** Nodes whose files are removed while they run. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { waitFor } from "../../bench/cluster/processes.ts";
import { startCluster } from "../../bench/cluster/rutile.ts";
import { suite } from "../harness.ts";

const test = suite("cluster: removed files");

test("a store without its directory and a member without its log exit, and say why", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-removed-"));
  const { pds, stores, stop } = await startCluster({ directory, pds: 1, stores: 1 });
  try {
    const [pd, store] = [pds[0]!, stores[0]!];
    rmSync(join(directory, store.name), { recursive: true, maxRetries: 5 });
    for (const file of readdirSync(join(directory, pd.name)))
      if (file.startsWith("log-")) rmSync(join(directory, pd.name, file));
    await waitFor("both exit", 30_000, () => Promise.resolve(!pd.running && !store.running));
    assert.match(store.output, /tikv-server stops.*store1.* was removed while in use/);
    assert.match(pd.output, /pd-server stops.*log-\d+ was removed while in use/);
  } finally {
    await stop();
    rmSync(directory, { recursive: true });
  }
});

test.run();
