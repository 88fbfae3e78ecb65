/** From nothing to two tenants, with real processes and `rutile/client`. */
import { statSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { issue } from "../../../server/certificates/authority.ts";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { ClientError, connectRaw, connectTxn } from "../../../client/index.ts";
import type { RawClient, Transaction, TxnClient } from "../../../client/index.ts";
import { afterRun, suite } from "../../harness.ts";
import { type Ran, SecurePlayground } from "../../rig/cluster/secure-playground.ts";

const test = suite("cluster/tenants");

const playground = new SecurePlayground();
afterRun(() => playground.remove());

const KEY = "secret-key";

interface Clients {
  readonly raw: RawClient;
  readonly txn: TxnClient;
}

type Operations = Readonly<Record<string, (clients: Clients) => Promise<unknown>>>;

const inTransaction =
  (options: object, body: (transaction: Transaction) => Promise<unknown>) =>
  ({ txn }: Clients): Promise<unknown> =>
    txn.transaction(body, options);

const READS: Operations = {
  get: ({ raw }) => raw.get(KEY),
  batchGet: ({ raw }) => raw.batchGet([KEY, "b"]),
  ttl: ({ raw }) => raw.ttl(KEY),
  scan: ({ raw }) => raw.scan().next(),
  "reverse scan": ({ raw }) => raw.scan({ reverse: true }).next(),
  "transactional get": inTransaction({}, (t) => t.get(KEY)),
  "transactional batchGet": inTransaction({}, (t) => t.batchGet([KEY, "b"])),
  "transactional scan": inTransaction({}, (t) => t.scan().next()),
  async watch({ txn }) {
    for await (const event of txn.watch({ progress: true })) return event;
    return undefined;
  },
  "stale read": async ({ txn }) => (await txn.snapshot(undefined, { staleRead: true })).get(KEY),
};

const WRITES: Operations = {
  delete: ({ raw }) => raw.delete(KEY),
  batchDelete: ({ raw }) => raw.batchDelete([KEY, "b"]),
  deleteRange: ({ raw }) => raw.deleteRange("", ""),
  compareAndSwap: ({ raw }) => raw.compareAndSwap(KEY, undefined, "v"),
  batchPut: ({ raw }) => raw.batchPut([["b", "v"]]),
  put: ({ raw }) => raw.put(KEY, "v"),
  "two phases": inTransaction({ asyncCommit: false, onePC: false }, (t) => t.delete(KEY)),
  "async commit": inTransaction({ asyncCommit: true, onePC: false }, (t) => t.insert(KEY, "v")),
  "one phase": inTransaction({ onePC: true }, (t) => t.put(KEY, "v")),
  getForUpdate: inTransaction({ pessimistic: true }, (t) => t.getForUpdate(KEY)),
  lockKeys: inTransaction({ pessimistic: true }, (t) => t.lockKeys([KEY])),
};

/** The operations that are refused by name. Any other failure is thrown. */
async function refused(user: string, keyspace: string, all: Operations): Promise<string[]> {
  const options = { keyspace, tls: playground.tls(user) };
  const [raw, txn] = [connectRaw(playground.pd, options), connectTxn(playground.pd, options)];
  const names: string[] = [];
  try {
    for (const [name, run] of Object.entries(all)) {
      await run({ raw: raw.client, txn: txn.client }).catch((error: unknown) => {
        if (!(error instanceof ClientError) || error.reason !== "refused") throw error;
        assert.match(error.message, `permission denied: user "${user}" lacks `);
        if (user === "bob") assert.match(error.message, `in keyspace "${keyspace}"`);
        names.push(name);
      });
    }
  } finally {
    raw.close();
    txn.close();
  }
  return names;
}

const ALL = { ...READS, ...WRITES };

test("a secure playground gets two tenants, each confined to its keyspace", async () => {
  await playground.start(["--secure", "--keyspace=shop,blog"]);
  await playground.admin("cert client alice", "ctl role add shop-owner --timeout 60s");
  await playground.admin(
    "ctl role grant shop-owner write --keyspace shop --timeout 60s",
    "ctl user add alice shop-owner --timeout 60s",
  );
  await playground.addTenant("bob", "write", "blog");
  await playground.addTenant("carol", "read", "shop");
  assert.equal(await refused("alice", "shop", ALL), []);
  assert.equal(await refused("bob", "blog", ALL), []);
  assert.equal(await refused("bob", "shop", ALL), Object.keys(ALL));
  assert.equal(await refused("carol", "shop", ALL), Object.keys(WRITES));
  using unnamed = connectTxn(playground.pd, { tls: playground.tls("alice") });
  assert.match(await unnamed.client.get(KEY).then(String, String), "names no keyspace");
  const stranger = { name: "dave", commonName: "dave", hosts: [], days: 1, replace: false };
  await issue(playground.certs, stranger);
  assert.equal(await refused("dave", "shop", ALL), Object.keys(ALL));
});

test("a prefix grant allows the scans of its prefix, across regions", async () => {
  await playground.addTenant("erin", "write", "shop", "cart/");
  await playground.split("shop", ["c", "cart/2", "d"]);
  const keys = ["cart/", "cart/1", "cart/2", "cart/3"];
  const sees = async (
    pairs: AsyncIterable<{ key: Uint8Array }>,
    expected = keys,
  ): Promise<void> => {
    const found: string[] = [];
    for await (const { key } of pairs) found.push(Buffer.from(key).toString());
    assert.equal(found, expected);
  };
  const [prefix, reversed] = ["cart/", keys.toReversed()];
  const operations: Operations = {
    put: ({ raw }) => raw.batchPut(keys.map((key) => [key, "v"])),
    commit: inTransaction({}, (t) => Promise.all(keys.map(async (key) => t.put(key, "v")))),
    scan: ({ raw }) => sees(raw.scan({ prefix })),
    "reverse scan": ({ raw }) => sees(raw.scan({ prefix, reverse: true }), reversed),
    "transactional scan": inTransaction({}, (t) => sees(t.scan({ prefix }))),
    "reverse transactional scan": inTransaction({}, (t) =>
      sees(t.scan({ prefix, reverse: true }), reversed),
    ),
    async watch({ txn }) {
      for await (const event of txn.watch({ prefix, progress: true })) return event;
      return undefined;
    },
    "without an end": ({ raw }) => sees(raw.scan({ start: prefix })),
    "a shorter prefix": inTransaction({}, (t) => sees(t.scan({ prefix: "cart" }))),
  };
  assert.equal(await refused("erin", "shop", operations), ["without an end", "a shorter prefix"]);
});

test("a restore adds users and roles on request, but no user for a role that differs", async () => {
  assert.match(await playground.admin("backup saved --keyspace blog"), "4 users and 4 roles");
  const before = await playground.policy();
  await playground.change(
    { action: "remove-user", name: "erin" },
    { action: "remove-role", name: "erin-role" },
    { action: "remove-user", name: "bob" },
    { action: "grant", name: "bob-role", grant: { access: "read" } },
  );
  const restore = (flags: string): Promise<Ran> =>
    playground.run("admin", `restore saved ${flags}`);
  assert.match(
    (await restore("--add-prefix 1/")).text,
    "4 users and 4 roles (before clients write, repeat the command with --resume --permissions)",
  );
  const { status, text } = await restore("--add-prefix 2/ --permissions");
  assert.match(text, /role bob-role \(it differs.*user bob \(it needs the role bob-role\)/s);
  assert.is(status, 4);
  const { users, roles } = await playground.policy();
  assert.equal(
    users,
    before.users.filter(({ name }) => name !== "bob"),
  );
  assert.equal(
    roles.filter(({ name }) => name !== "bob-role"),
    before.roles.slice(1),
  );
});

test("ctl lists the policy, and explains what it refuses", async () => {
  const listed = await playground.admin("ctl user list", "ctl role list");
  assert.match(listed, /^alice +shop-owner$/m);
  assert.match(listed, /^carol-role +read +both +shop$/m);
  // The store polls for the policy that the restore has changed.
  await waitFor("the store enforces the current policy", 60_000, async () =>
    / enforce +current$/m.test(await playground.admin("ctl permissions")),
  );
  const cases = [
    ["alice", "ctl user grant alice admin", 4, 'user "alice" lacks the role admin'],
    ["admin", "ctl role grant shop-owner read", 2, "--keyspace, --prefix or both, or pass --all"],
    ["admin", "ctl role grant shop-owner read --keyspace no", 4, "keyspace does not exist: no"],
    ["alice", "ctl may-stop 127.0.0.1", 4, 'user "alice" lacks the role admin'],
    ["admin", "ctl store remove 1 --timeout 60s", 4, "add a store first"],
    ["admin", "cert client alice", 2, "alice.pem exists: pass --replace"],
  ] as const;
  await Promise.all(
    cases.map(async ([user, command, status, text]) => {
      const ran = await playground.run(user, command);
      assert.match(ran.text, text);
      assert.is(ran.status, status);
    }),
  );
  assert.is(statSync(join(playground.certs, "alice-key.pem")).mode & 0o777, 0o600);
});

test("a revocation is in force when ctl returns, and after a restart", async () => {
  const said = await playground.admin("ctl user revoke carol carol-role --timeout 60s");
  assert.is(said, "saved; in force on 1 store\n");
  assert.equal(await refused("carol", "shop", READS), Object.keys(READS));
  await playground.start([]);
  assert.equal(await refused("alice", "shop", READS), []);
  assert.equal(await refused("carol", "shop", READS), Object.keys(READS));
});

test("the audit logs name refusals and changes, and no log has a key", () => {
  assert.match(
    playground.log("store-1-audit"),
    /\["audit: refused"\] \[user=bob\] \[call=\/tikvpb.Tikv\/RawPut\] \[remote=127.+\[lacks="write access to raw data in keyspace \d+"\] \[key=\?\]/,
  );
  assert.match(
    playground.log("pd-audit"),
    /"audit: change"\] \[user=admin\].+status=200.+revoke-roles/,
  );
  for (const name of ["pd", "pd-audit", "store-1", "store-1-audit"])
    assert.not.match(playground.log(name), KEY);
});

test.run();
