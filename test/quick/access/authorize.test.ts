import { readdirSync } from "node:fs";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { authorize } from "../../../engine/access/authorize.ts";
import { METHOD_CLASSES } from "../../../engine/access/methods.ts";
import { applyChange, EMPTY_POLICY } from "../../../engine/access/policy.ts";
import { callerOf, hasShrunk, type Rights, rightsOf } from "../../../engine/access/rights.ts";
import { statusOf } from "../../../engine/access/verdict.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import {
  AccessAction,
  AccessChange,
  type AccessPolicy,
  Grant,
  GrantMode,
} from "../../../engine/protocol/gen/accesspb.ts";
import {
  APIVersion,
  BackupLocation,
  Context,
  DataFileRequest,
  type ScanRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import {
  CHANGE_DATA_SERVICE,
  PD_SERVICE,
  TIKV_SERVICE,
  type TikvCall,
} from "../../../engine/protocol/services.ts";
import { callersIn, CALLERS_HEADER, withCaller } from "../../../server/service/callers-header.ts";
import type { Service } from "../../../runtime/grpc/method.ts";
import { suite } from "../../harness.ts";

const test = suite("access/authorize");

const NAMES = { nodes: ["node"], admins: ["root"] };
const V2 = Context.make({ apiVersion: APIVersion.V2 });

function userWith(...grants: readonly object[]): Rights {
  const roles = [{ name: "r", grants: grants.map((grant) => Grant.make(grant)) }];
  return rightsOf(NAMES, { revision: 1, users: [{ name: "u", roles: ["r"] }], roles }, "u");
}

/** The request as the store gets it, or undefined. */
function passed(rights: Rights, method: TikvCall["method"], fields: object): unknown {
  const { path, request } = TIKV_SERVICE.methods[method];
  const verdict = authorize(rights, path, request.make(fields));
  return verdict.type === "allowed" ? verdict.request : undefined;
}

test("every method of every generated service has a class", async () => {
  const folder = new URL("../../../engine/protocol/gen/", import.meta.url);
  const paths: string[] = [];
  for (const file of readdirSync(folder).filter((name) => name.endsWith(".js"))) {
    const module = (await import(new URL(file, folder).href)) as Record<string, Service>;
    for (const [name, service] of Object.entries(module))
      if (name.endsWith("_SERVICE"))
        paths.push(...Object.values(service.methods).map((m) => m.path));
  }
  assert.ok(paths.length > 100);
  assert.equal(
    paths.filter((path) => !METHOD_CLASSES.has(path)),
    [],
    "classify these in engine/access/methods.ts",
  );
  assert.is(authorize(rightsOf(NAMES, undefined, "node"), "/new.Service/Call", {}).type, "denied");
});

test("a user may read the keys of service discovery in the meta storage, and no others", () => {
  const get = (key: string, rangeEnd: string): string =>
    authorize(userWith(), "/meta_storagepb.MetaStorage/Get", { key, rangeEnd }).type;
  assert.is(get("/ms/7/resource-manager/primary", ""), "allowed");
  assert.is(get("/ms/7/router/registry/", "/ms/7/router/registry0"), "allowed");
  assert.is(get("/ms/7/", "\0"), "denied");
  assert.is(get("/ms/7/", "/tidb0"), "denied");
  assert.is(get("resource_group/controller", ""), "denied");
});

test("a key or a range is allowed exactly if every key in it is granted", async () => {
  const letters = ["\0", "a", "b", "\xff"];
  const text = (maxLength: number): fc.Arbitrary<string> =>
    fc.array(fc.constantFrom(...letters), { maxLength }).map((some) => some.join(""));
  // Bounds have up to two letters, so these keys lie in every gap between them.
  const all = [...letters, "\x01", "c"];
  const keys = [0, 1, 2].reduce(
    (known) => ["", ...all.flatMap((letter) => known.map((rest) => letter + rest))],
    [""],
  );
  const grants = fc.array(fc.record({ write: fc.boolean(), prefix: text(2) }), { maxLength: 4 });
  await fc.assert(
    fc.property(grants, text(2), text(2), (given, low, high) => {
      const rights = userWith(...given);
      const has = (key: string, write: boolean): boolean =>
        given.some((grant) => key.startsWith(grant.prefix) && (grant.write || !write));
      const allows = (method: TikvCall["method"], fields: object): boolean =>
        passed(rights, method, fields) !== undefined;
      assert.is(allows("RawGet", { key: low }), has(low, false));
      assert.is(allows("RawBatchDelete", { keys: [low, high] }), has(low, true) && has(high, true));
      const inside = keys.filter((key) => key >= low && (high === "" || key < high));
      if (inside.length === 0) return;
      const [reads, writes] = [false, true].map((write) => inside.every((key) => has(key, write)));
      assert.is(allows("KvScan", { startKey: low, endKey: high }), reads);
      assert.is(allows("RawScan", { startKey: high, endKey: low, reverse: true }), reads);
      assert.is(allows("RawDeleteRange", { startKey: low, endKey: high }), writes);
    }),
    { numRuns: 300 },
  );
});

test("only an administrator may have a store write a backup's file", () => {
  const scan = { file: DataFileRequest.make({ location: BackupLocation.make() }) };
  for (const method of ["KvScan", "RawScan"] as const) {
    const locationFor = (rights: Rights): unknown =>
      (passed(rights, method, scan) as ScanRequest).file!.location;
    assert.is(locationFor(userWith({ write: true })), undefined);
    assert.is(locationFor(rightsOf(NAMES, EMPTY_POLICY, "root")), scan.file.location);
  }
});

test("only an administrator may leave the mark of a backup", () => {
  const scan = { file: DataFileRequest.make({ mark: 7n }) };
  const callers = [userWith({ write: true }), rightsOf(NAMES, EMPTY_POLICY, "root")];
  const marks = callers.map((rights) => (passed(rights, "KvScan", scan) as ScanRequest).file!.mark);
  assert.equal(marks, [0n, 7n]);
});

test("a keyspace is judged by the keys, in the granted mode, and not by the context", () => {
  const rights = userWith({ write: true, hasKeyspace: true, keyspaceId: 5, mode: GrantMode.RAW });
  const context = Context.make({ ...V2, keyspace: { case: "keyspaceId", value: 5 } });
  assert.ok(passed(rights, "RawScan", { context, startKey: "r\0\0\x05", endKey: "r\0\0\x06" }));
  assert.not(passed(rights, "RawScan", { context, startKey: "r\0\0\x05", endKey: "r\0\0\x06\0" }));
  assert.not(passed(rights, "RawGet", { context, key: "r\0\0\x06k" }));
  assert.not(passed(rights, "KvGet", { context, key: "x\0\0\x05k" }));
});

test("a prewrite needs its primary and its secondaries, and a query all its tasks", () => {
  const rights = userWith({ write: true, prefix: "a" });
  const prewrite = { mutations: [{ key: "a1" }], primaryLock: "a1", secondaries: ["a2"] };
  assert.ok(passed(rights, "KvPrewrite", prewrite));
  assert.not(passed(rights, "KvPrewrite", { ...prewrite, primaryLock: "b" }));
  assert.not(passed(rights, "KvPrewrite", { ...prewrite, secondaries: ["b"] }));
  const upTo = (endKey: string) => ({ ...prewrite, range: { startKey: "a1", endKey } });
  assert.ok(passed(rights, "KvPrewrite", upTo("b")));
  assert.not(passed(rights, "KvPrewrite", upTo("b1")));
  const ranges = [{ start: "a1", end: "a2" }];
  assert.ok(passed(rights, "Coprocessor", { context: V2, ranges }));
  const tasks = [{ ranges: [{ start: "b1", end: "b2" }] }];
  assert.not(passed(rights, "Coprocessor", { context: V2, ranges, tasks }));
});

test("a call that reaches beyond its keys needs a grant on a whole keyspace, or on all keys", () => {
  const inKeyspace = { write: true, hasKeyspace: true, keyspaceId: 5 };
  const plugin = { context: V2, ranges: [{ startKey: "r\0\0\x05a1", endKey: "r\0\0\x05a2" }] };
  assert.ok(passed(userWith(inKeyspace), "RawCoprocessor", plugin));
  assert.not(passed(userWith(inKeyspace), "RawCoprocessor", { context: V2 }));
  assert.not(passed(userWith({ ...inKeyspace, prefix: "a" }), "RawCoprocessor", plugin));
  for (const [method, fields] of [
    ["RawCoprocessor", { ranges: [{ startKey: "a1", endKey: "a2" }] }],
    ["Coprocessor", { ranges: [{ start: "a1", end: "a2" }] }],
    ["RawPut", { key: "a1", cf: "lock" }],
  ] as const) {
    assert.not(passed(userWith({ write: true, prefix: "a" }), method, fields), method);
    assert.ok(passed(userWith({ write: true }), method, fields), method);
  }
});

test("a reader resolves locks within its grants, and only asks about a primary outside", () => {
  const rights = userWith({ prefix: "a" });
  for (const method of ["KvResolveLock", "KVPessimisticRollback"] as const) {
    const { ranges } = passed(rights, method, {}) as { ranges: unknown };
    assert.equal(ranges, [{ startKey: "a", endKey: "b" }]);
    assert.not(passed(rights, method, { ranges: [{ startKey: "a", endKey: "c" }] }));
    assert.not(passed(userWith(), method, {}));
  }
  const check = { primaryKey: "b", currentTs: 9n, callerStartTs: 9n };
  const query = passed(rights, "KvCheckTxnStatus", check) as typeof check;
  assert.equal([query.currentTs, query.callerStartTs], [0n, 0n]);
  assert.not(passed(rights, "KvCheckTxnStatus", { ...check, rollbackIfNotExist: true }));
  assert.not(passed(rights, "KvCheckTxnStatus", { ...check, forceSyncCommit: true }));
  const tenant = userWith({ hasKeyspace: true, keyspaceId: 5 });
  assert.not(passed(tenant, "KvCheckTxnStatus", { primaryKey: "x\0\0\x06k" }));
});

test("a subscription needs its range, and with a bound that does not decode all keys", () => {
  const { path, request } = CHANGE_DATA_SERVICE.methods.EventFeed;
  const verdictOf = (startKey: Key, endKey: Key): string =>
    authorize(userWith({ prefix: "a" }), path, request.make({ startKey, endKey })).type;
  const [a, b, c] = [encodeKey("a" as Key), encodeKey("b" as Key), encodeKey("c" as Key)];
  assert.is(verdictOf(a, b), "allowed");
  for (const end of [c, "", "a1", `${b}0`]) assert.is(verdictOf(a, end as Key), "denied");
});

test("a user's GC barriers have its name, and lie in a keyspace that it reads", () => {
  const { path, request } = PD_SERVICE.methods.DeleteGCBarrier;
  const idOf = (barrierId: string, value: number): string | undefined => {
    const keyspaceScope = { keyspace: { case: "keyspaceId", value } } as const;
    const rights = userWith({ hasKeyspace: true, keyspaceId: 5 });
    const verdict = authorize(rights, path, request.make({ barrierId, keyspaceScope }));
    return verdict.type === "allowed"
      ? (verdict.request as { barrierId: string }).barrierId
      : undefined;
  };
  assert.equal(
    [idOf("backup", 5), idOf("user/u/feed", 5), idOf("user/v/feed", 5), idOf("feed", 6)],
    ["user/u/backup", "user/u/feed", "user/u/user/v/feed", undefined],
  );
});

test("only a node is believed about the caller that it forwards", () => {
  const through = (first: string | undefined, ...hops: readonly string[]): string => {
    const header = hops
      .slice(0, -1)
      .reduce<string | undefined>((sent, peer) => withCaller(sent, peer)[CALLERS_HEADER], first);
    return callerOf(NAMES, hops.at(-1)!, callersIn(header));
  };
  assert.is(through(undefined, "a/ü", "node", "node"), "a/ü");
  assert.is(through("/root", "alice"), "alice");
  assert.is(through("/root/%", "alice", "node"), "alice");
  assert.is(through(undefined, "", "node"), "");
});

test("rights shrink when a range, a role or the policy is lost", () => {
  const before = userWith({ write: true, prefix: "ab" });
  assert.not(hasShrunk(before, userWith({ write: true, prefix: "a" })));
  assert.ok(hasShrunk(before, userWith({ prefix: "a" })));
  assert.ok(hasShrunk(before, rightsOf(NAMES, undefined, "u")));
  assert.ok(hasShrunk({ ...before, kind: "admin" }, before));
});

test("changes of the policy keep it consistent and bounded", () => {
  const { ADD_ROLE, ADD_USER, GRANT, REMOVE_ROLE, REVOKE } = AccessAction;
  const after = (...changes: readonly Partial<AccessChange>[]): AccessPolicy | string =>
    changes.reduce<AccessPolicy | string>(
      (policy, change) =>
        typeof policy === "string" ? policy : applyChange(policy, AccessChange.make(change)),
      EMPTY_POLICY,
    );
  const role = { action: ADD_ROLE, name: "r" };
  const user = { action: ADD_USER, name: "u", roles: ["r"] };
  const grant = (write: boolean): Partial<AccessChange> => ({
    action: GRANT,
    name: "r",
    grant: Grant.make({ write, prefix: "a" as Key }),
  });
  assert.is(after(user), 'role "r" does not exist');
  assert.is(after(role, role), 'role "r" exists');
  assert.match(after({ ...role, name: "admin" }) as string, "built in");
  assert.match(after({ ...role, name: "a\nb" }) as string, "a name must have");
  assert.match(after(role, { ...grant(true), action: REVOKE }) as string, "has no grant");
  assert.equal((after(role, grant(true), grant(false)) as AccessPolicy).roles[0]?.grants, [
    grant(false).grant,
  ]);
  // A role that is added again must not return to its former users.
  const again = after(role, user, { action: REMOVE_ROLE, name: "r" }, { ...role, wallMs: 99 });
  assert.equal(again, {
    revision: 99,
    users: [{ name: "u", roles: [] }],
    roles: [{ name: "r", grants: [] }],
  });
  const large = Grant.make({ prefix: "p".repeat(1024) as Key });
  const full = { ...EMPTY_POLICY, roles: [{ name: "r", grants: Array<Grant>(1024).fill(large) }] };
  assert.match(applyChange(full, AccessChange.make(user)) as string, "would exceed");
  assert.type(applyChange(full, AccessChange.make({ action: REMOVE_ROLE, name: "r" })), "object");
});

test("the refusal of an unknown user names the command that adds one", () => {
  const stranger = rightsOf(NAMES, EMPTY_POLICY, "app");
  const verdict = authorize(stranger, PD_SERVICE.methods.GetRegion.path, {});
  assert.is(
    verdict.type === "denied" && statusOf(verdict).message,
    'permission denied: user "app" lacks an entry in the access policy; an administrator can add the user with rutile ctl user add NAME ROLE',
  );
});

test.run();
