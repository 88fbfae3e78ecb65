/** `rutile ctl recover-pd` with real processes. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { connectTxn } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { withBank } from "../../rig/upgrade/bank.ts";
import { fixtureOf, storeToml } from "../../rig/upgrade/fixture.ts";
import { type Node, withNodes } from "../../../bench/cluster/nodes.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import {
  FAST_STORE,
  flagOf,
  recoverPd,
  restartEmpty,
  textOf,
  untilVoters,
} from "../../rig/cluster/recovery-commands.ts";

const test = suite("cluster/recover-pd");

/** Returns the old value. */
async function swap(
  member: Node,
  key: string,
  value: string,
  options: { readonly keyspace?: string } = {},
): Promise<string | undefined> {
  const { client, close } = connectTxn([member.address], options);
  try {
    return await client.transaction(async (txn) => {
      const old = await txn.get(key);
      await txn.put(key, value);
      return textOf(old);
    });
  } finally {
    close();
  }
}

test("three members are rebuilt under load from a running and a restarted store", () =>
  withNodes(async (nodes) => {
    const members = await nodes.founders(["pd1", "pd2", "pd3"]);
    const pd = members[0]!;
    const stores = await Promise.all(
      ["a", "b", "c"].map((name) => nodes.store(name, members, FAST_STORE)),
    );
    const named = stores.slice(0, 2);
    await Promise.all(nodes.all.map((node) => node.launch()));
    await untilVoters(pd, [3]);
    const cluster = await pd.api("cluster");
    await withBank(
      members.map(({ address }) => address),
      async (audit) => {
        await audit();
        assert.match(await recoverPd(pd, stores), /^4 .*is not empty/);
        await restartEmpty(members);
        await named[0]!.kill();
        await named[0]!.launch();
        await eventually("all stores name the command", () =>
          stores.every(({ output }) => output.includes("rutile ctl recover-pd")),
        );
        assert.match(await recoverPd(pd, named), /^4 .*stores that were not named: \d+\./);
        // This member misses the change of the cluster id, and is needed for a majority afterwards.
        await members[2]!.stop();
        assert.match(
          await recoverPd(pd, named, "--allow-missing-stores"),
          /^0 .*next id +1000000/s,
        );
        await Promise.all([members[2]!.launch(), members[1]!.kill()]);
        await audit();
      },
    );
    assert.equal(await pd.api("cluster"), cluster);
    await eventually("the store that was not named registers", async () =>
      JSON.stringify(await pd.api("stores")).includes(stores[2]!.address),
    );
  }));

test("directories of release 0.1.0 are recovered, also when timestamps are ahead of the clocks", () =>
  withNodes(async (nodes) => {
    cpSync(fixtureOf("0.1.0", "txn"), nodes.directory, { recursive: true });
    const other = join(nodes.directory, "other");
    cpSync(fixtureOf("0.1.0", "ttl"), other, { recursive: true });
    const pd = await nodes.member("pd");
    const store = await nodes.store("store", [pd], storeToml("txn"));
    await restartEmpty([pd]);
    assert.match(
      await recoverPd(pd, [store], `--data-dir=${other}/store`),
      /^4 .*belongs to cluster \d+, and/,
    );
    assert.match(
      await recoverPd(pd, [], `--data-dir=${other}/pd`),
      /^2 .*(placement member|not open as a store)/,
    );
    assert.match(await recoverPd(pd, [store]), /^4 .*--raise-feature-level/);
    const tomorrow = BigInt(Date.now() + 86_400_000) << 18n;
    assert.match(
      await recoverPd(pd, [store], "--raise-feature-level", `--min-timestamp=${tomorrow}`),
      /^0 /,
    );
    await store.launch();
    assert.is(await swap(pd, "lock/secondary", "2"), "1");
    await store.kill();
    await restartEmpty([pd]);
    assert.match(await recoverPd(pd, [store]), /^0 .*144\d minutes ahead/s);
    await store.launch();
    assert.is(await swap(pd, "lock/secondary", "3"), "2");
  }));

test("a recovery that would shorten the life of a value needs a flag", () =>
  withNodes(async (nodes) => {
    const members = await nodes.founders(["pd"]);
    const [pd, store] = [members[0]!, await nodes.store("a", members, FAST_STORE)];
    await Promise.all(nodes.all.map((node) => node.launch()));
    const { client, close } = connectTxn([pd.address]);
    try {
      await eventually("the store knows the feature level", () =>
        client.put("session", "v", { expireInMs: 3_600_000 }).then(
          () => true,
          () => false,
        ),
      );
      await restartEmpty(members);
      const ahead = `--min-timestamp=${BigInt(Date.now() + 600_000) << 18n}`;
      assert.match(await recoverPd(pd, [store], ahead), /^4 .*s ahead.*--allow-early-expiry/s);
      assert.match(await recoverPd(pd, [store], ahead, "--allow-early-expiry"), /^0 /);
      assert.is(textOf(await client.get("session")), "v");
    } finally {
      close();
    }
  }));

test("a keyspace that is created again has its data", () =>
  withNodes(async (nodes) => {
    const pd = await nodes.member("pd", '[keyspace]\npre-alloc = ["shop"]\n');
    const store = await nodes.store("store", [pd], "[storage]\napi-version = 2\n");
    const write = async (value: string): Promise<string | undefined> => {
      await eventually("the keyspace exists", async () =>
        JSON.stringify(await pd.api("../v2/keyspaces")).includes("shop"),
      );
      return swap(pd, "key", value, { keyspace: "shop" });
    };
    await Promise.all([pd.launch(), store.launch()]);
    await write("1");
    await restartEmpty([pd]);
    assert.match(
      await recoverPd(pd, [], `--data-dir=${flagOf(store, "data-dir")}`),
      /^2 .*running store in --stores/,
    );
    assert.match(
      await recoverPd(pd, [store], "--dry-run", "--json"),
      /^0 \{"recovered":false.*"txn_safe_point":"\d+"/,
    );
    await store.kill();
    assert.match(await recoverPd(pd, [store]), /^0 /);
    await store.launch();
    assert.is(await write("2"), "1");
    assert.match(JSON.stringify(await pd.api("gc/safepoint")), "recover-pd");
    await pd.api("gc/safepoint/recover-pd", "DELETE");
    assert.not.match(JSON.stringify(await pd.api("gc/safepoint")), "recover-pd");
  }));

test.run();
