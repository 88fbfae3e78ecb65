/** Nodes whose files are removed while they run. */
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { waitFor } from "../../bench/cluster/processes.ts";
import { startCluster } from "../../bench/cluster/rutile.ts";
import { suite } from "../harness.ts";

const test = suite("cluster: removed files");

test("a store without its directory and a member without its log exit, and say why", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-removed-"));
  const cluster = await startCluster({ directory, pds: 1, stores: 1 });
  try {
    const [pd, store] = [cluster.pds[0]!, cluster.stores[0]!];
    rmSync(join(directory, store.name), { recursive: true, maxRetries: 5 });
    for (const file of readdirSync(join(directory, pd.name)))
      if (file.startsWith("log-")) rmSync(join(directory, pd.name, file));
    await waitFor("both exit", 30_000, () => Promise.resolve(!pd.running && !store.running));
    assert.match(store.output, /the store stops.*store1.* was removed while in use/);
    assert.match(pd.output, /member stops.*log-\d+ was removed while in use/);
  } finally {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  }
});

test("a store and a member create their removed locks again, and go on", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-unlocked-"));
  const cluster = await startCluster({ directory, pds: 1, stores: 1 });
  try {
    const nodes = [cluster.pds[0]!, cluster.stores[0]!];
    const locks = (): string[] =>
      nodes.flatMap(({ name }) =>
        readdirSync(join(directory, name)).flatMap((file) =>
          file.startsWith("lock.") ? join(directory, name, file) : [],
        ),
      );
    const before = locks();
    for (const path of before) rmSync(path, { force: true });
    await waitFor("both warn", 30_000, () =>
      Promise.resolve(nodes.every(({ output }) => output.includes("were created again"))),
    );
    assert.equal(locks(), before);
    assert.ok(nodes.every(({ running }) => running));
  } finally {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  }
});

test("a store exits if the directory of another takes the place of its own", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-replaced-"));
  const cluster = await startCluster({ directory, pds: 1, stores: 1 });
  try {
    const store = cluster.stores[0]!;
    const path = join(directory, store.name);
    const other = `${path}-other`;
    mkdirSync(other);
    for (const file of readdirSync(path)) writeFileSync(join(other, file), "");
    renameSync(path, `${path}-old`);
    renameSync(other, path);
    await waitFor("it exits", 30_000, () => Promise.resolve(!store.running));
    assert.match(store.output, /the store stops.*store1.* replaced while in use/);
  } finally {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  }
});

test.run();
