/** Every RPC and HTTP route of three members and two stores, called by users with prefix grants. */
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import * as assert from "uvu/assert";
import { createAuthority, filesOf, issue } from "../../server/certificates/authority.ts";
import { type PdRequest, pdRequest } from "../../cli/common/pd-http.ts";
import { codecs, connectTxn, subspace } from "../../client/index.ts";
import { METHOD_CLASSES } from "../../engine/access/methods.ts";
import { hex, Key } from "../../engine/base/bytes.ts";
import { WatchCreateRequest } from "../../engine/protocol/gen/etcdserverpb.ts";
import { Context, KvPair, Mutation } from "../../engine/protocol/gen/kvrpcpb.ts";
import { RequestHeader } from "../../engine/protocol/gen/pdpb.ts";
import { RESOURCE_MANAGER_SERVICE } from "../../engine/protocol/gen/resource_manager.ts";
import { PROBE_SOURCE } from "../../engine/protocol/request-source.ts";
import * as services from "../../engine/protocol/services.ts";
import { CALLERS_HEADER } from "../../server/service/callers-header.ts";
import { UNCLASSIFIED } from "../../server/access/guard.ts";
import { dashboardRoutes } from "../../server/dashboard/routes.ts";
import { createGrpcClient, type GrpcClient } from "../../runtime/grpc/client.ts";
import type { Service } from "../../runtime/grpc/method.ts";
import { stringify } from "../../runtime/http/server.ts";
import type { Certificates } from "../../runtime/network/tls.ts";
import type { PermissionsJson } from "../../engine/access/json.ts";
import type { ChangeJson } from "../../server/pd-api/permissions.ts";
import { pdApiRoutes } from "../../server/pd-api/router.ts";
import { afterRun, suite } from "../harness.ts";
import { eventually } from "../rig/runtime/eventually.ts";
import { type SmallCluster, startSmallCluster } from "../rig/server/small-cluster.ts";

const test = suite("cluster/permissions");

type Row = services.MethodRow<unknown, unknown>;

const { TIKV_SERVICE, PD_SERVICE, ETCD_KV_SERVICE, ETCD_WATCH_SERVICE } = services;
const directory = mkdtempSync(join(tmpdir(), "rutile-permissions-"));
const clients = new Map<string, GrpcClient>();
const logged: string[] = [];
let cluster: SmallCluster;
let store = "";
let members: readonly string[] = [];
let context = Context.make();
let header = RequestHeader.make();
afterRun(async () => {
  for (const client of clients.values()) client.close();
  await cluster.stop();
  rmSync(directory, { recursive: true });
});

function tlsOf(user: string): Certificates {
  const { cert, key } = filesOf(directory, user);
  const ca = readFileSync(join(directory, "ca.pem"));
  return { ca, cert: readFileSync(cert), key: readFileSync(key) };
}

function clientOf(user: string, address: string): GrpcClient {
  const client = clients.get(user + address) ?? createGrpcClient(address, tlsOf(user));
  clients.set(user + address, client);
  return client;
}

/** The first response as JSON, or the status. */
const call = (
  user: string,
  address: string,
  row: Row,
  fields = {},
  metadata = {},
): Promise<string> =>
  new Promise((resolve) => {
    const stream = clientOf(user, address).stream(
      row,
      {
        message(response) {
          resolve(stringify(response));
          stream.cancel();
        },
        ended: ({ code, message }) => resolve(stringify(`status ${code}: ${message}`)),
      },
      { metadata, timeoutMs: 30_000 },
    );
    stream.send(row.request.make(row.path.startsWith("/pdpb") ? { header, ...fields } : fields));
    if (!row.serverStreaming || !row.clientStreaming) stream.halfClose();
  });

const isDenied = (text: string, user: string): boolean =>
  text.replaceAll("\\", "").includes(`permission denied: user "${user}" lacks `);

const http = <T>(user: string, address: string, path: string, request?: PdRequest): Promise<T> =>
  pdRequest(
    { endpoints: [address], options: { tls: tlsOf(user) }, timeoutMs: 30_000 },
    path,
    request,
  );

const policy = (): Promise<PermissionsJson> => http("root", cluster.pd, "/pd/api/v1/permissions");

async function change(...changes: readonly ChangeJson[]): Promise<void> {
  for (const body of changes)
    await http("root", cluster.pd, "/pd/api/v1/permissions", { method: "POST", body });
  await eventually("the stores have the policy", async () => {
    const { revision, stores } = await policy();
    return stores.every((one) => one.mode === "off" || one.revision === revision);
  });
}

/** Fields for any request to a store, with keys below `prefix`. */
function fieldsFor(prefix: string): object {
  const [key, startKey, endKey] = [`${prefix}1`, `${prefix}1`, `${prefix}2`];
  const keys = { key, keys: [key], primaryKey: key, primaryLock: key, startKey, endKey };
  const item = { ...KvPair.make(), ...Mutation.make({ key: Key(key) }) };
  const ranges = [{ startKey, endKey, start: startKey, end: endKey }];
  return { context, ...keys, ranges, mutations: [item], pairs: [item], limit: 1, eachLimit: 1 };
}

test("the cluster starts, and everything that it serves has a class", async () => {
  await createAuthority(directory, 1);
  for (const name of ["node", "root", "alice", "reader", "nobody", "stranger", "ops"]) {
    const hosts = name === "node" ? ["127.0.0.1"] : [];
    await issue(directory, { name, commonName: name, hosts, days: 1, replace: false });
  }
  const { cert, key } = filesOf(directory, "node");
  const ca = join(directory, "ca.pem");
  const own = {
    "security.cert-path": cert,
    "security.key-path": key,
    "security.permissions.mode": "enforce",
    "security.permissions.admin-cn": ["root"],
  };
  cluster = await startSmallCluster({
    members: 3,
    pd: { ...own, "security.cacert-path": ca, "replication.max-replicas": 1 },
    tikv: { ...own, "security.ca-path": ca },
    log: (_, message, fields) => logged.push(`${message} ${stringify(fields)}`),
  });
  store = cluster.store.endpoints["addr"]!;
  members = cluster.members.map(({ endpoints }) => endpoints["client-url"]!.slice(8));
  assert.equal(
    logged.filter((line) => line.startsWith(UNCLASSIFIED)),
    [],
    "classify these in engine/access/methods.ts or server/access/routes.ts",
  );
  await eventually("the store polls", () =>
    policy().then(
      ({ stores }) => stores[0]?.mode === "enforce",
      () => false,
    ),
  );
  const grant = { mode: "both", prefix: hex(Key("a/")) } as const;
  await change(
    { action: "add-role", name: "writers" },
    { action: "add-role", name: "readers" },
    { action: "grant", name: "writers", grant: { ...grant, access: "write" } },
    { action: "grant", name: "readers", grant: { ...grant, access: "read" } },
    { action: "add-user", name: "alice", roles: ["writers"] },
    { action: "add-user", name: "reader", roles: ["readers"] },
    { action: "add-user", name: "ops", roles: ["admin"] },
    { action: "add-user", name: "nobody" },
  );
  const found = await clientOf("root", cluster.pd).unary(
    PD_SERVICE.methods.GetMembers,
    PD_SERVICE.methods.GetMembers.request.make(),
  );
  assert.ok(found.ok);
  header = RequestHeader.make({ clusterId: found.response.header!.clusterId });
  const leader = found.response.leader!.clientUrls[0]!.slice(8);
  members = [leader, ...members.filter((one) => one !== leader)];
  const { GetRegion } = PD_SERVICE.methods;
  await eventually("the region has a leader", async () => {
    const got = await clientOf("root", leader).unary(GetRegion, GetRegion.request.make({ header }));
    const { region, leader: peer } = got.ok ? got.response : GetRegion.response.make();
    context = Context.make({ regionId: region?.id ?? 0, regionEpoch: region?.regionEpoch, peer });
    return peer !== undefined;
  });
});

const OPEN =
  "Check Watch@grpc BatchCommands GetHealthFeedback BroadcastTxnStatus GetMembers GetClusterInfo";
const FOR_USERS = `
  GetStoreSafeTS Tso GetMinTS GetExternalTimestamp IsBootstrapped IsSnapshotRecovering
  GetClusterConfig GetStore GetAllStores GetRegion GetPrevRegion GetRegionByID QueryRegion
  ScanRegions BatchScanRegions GetGCSafePoint GetGCSafePointV2 GetGCState LoadKeyspace
  LoadKeyspaceByID MemberList`;
const FOR_NODES = `
  CheckLeader Bootstrap PutStore StoreHeartbeat RegionHeartbeat AskSplit ReportSplit AskBatchSplit
  ReportBatchSplit ReportBuckets ReportMinResolvedTS GetAccessPolicy`;
const WRITES = `
  KvPrewrite KvPessimisticLock KvTxnHeartBeat KvCommit KvBatchRollback KvFlush KvDeleteRange RawPut
  RawBatchPut RawDelete RawBatchDelete RawDeleteRange RawCompareAndSwap`;
const has = (list: string, name: string): boolean => list.trim().split(/\s+/).includes(name);

test("without grants a user may only find its way, and an administrator is no node", async () => {
  const tables = { ...services, RESOURCE_MANAGER_SERVICE } as Record<string, unknown>;
  const all = Object.keys(tables).filter((name) => name.endsWith("_SERVICE"));
  for (const service of all.map((name) => tables[name] as Service)) {
    const isOfStore = /^(tikvpb|import_sstpb|backup|cdcpb)\./.test(service.name);
    const address = isOfStore ? store : members[0]!;
    for (const [method, row] of Object.entries(service.methods) as [string, Row][]) {
      const name = row.path === "/grpc.health.v1.Health/Watch" ? "Watch@grpc" : method;
      const fields = name === "BatchCommands" ? { requests: [{ cmd: undefined }] } : {};
      const keyed = service === TIKV_SERVICE ? { ...fieldsFor("a/"), ...fields } : fields;
      const denied = async (user: string): Promise<boolean> =>
        isDenied(await call(user, address, row, keyed), user);
      assert.is(await denied("stranger"), !has(OPEN, name), `${row.path} by a stranger`);
      assert.is(await denied("nobody"), !has(OPEN + FOR_USERS, name), `${row.path} by a user`);
      if (has(FOR_NODES, name)) assert.ok(await denied("root"), `${row.path} by an administrator`);
    }
  }
});

test("each method with keys works within a grant and is refused outside, also in a batch", async () => {
  const keyed = Object.entries(TIKV_SERVICE.methods).filter(([, { path }]) =>
    ["read", "write", "resolve"].includes(METHOD_CLASSES.get(path)!),
  ) as [string, Row][];
  for (const [method, row] of keyed) {
    const needsAll = method.endsWith("Coprocessor");
    for (const [user, prefix, isAllowed] of [
      ["alice", "a/", !needsAll],
      ["alice", "b/", false],
      ["reader", "a/", !needsAll && !has(WRITES, method)],
      ["ops", "b/", true],
    ] as const) {
      const fields = { ...fieldsFor(prefix), rollbackIfNotExist: true };
      const what = `${method} of ${prefix} by ${user}`;
      assert.is(isDenied(await call(user, store, row, fields), user), !isAllowed, what);
      const request = row.request.make(fields);
      const command = services.batchCommandOf({ method, request } as services.TikvCall);
      if (command === undefined) continue;
      const batch = { requests: [command], requestIds: [7] };
      const reply = await call(user, store, TIKV_SERVICE.methods.BatchCommands, batch);
      assert.match(reply, '"requestIds":[7]');
      assert.is(isDenied(reply, user), !isAllowed, `${what} in a batch`);
    }
  }
});

test("a user is refused every HTTP route but probes, metrics and versions", async () => {
  const statusPort = cluster.store.endpoints["status-addr"]!;
  // Only the paths are used.
  const ofMember = [...pdApiRoutes({} as never), ...dashboardRoutes({} as never, {} as never)];
  const routes = [
    ...Array.from(
      ["/metrics", ...new Map(ofMember).keys()],
      (route) => [members[1]!, route] as const,
    ),
    ...["/status", "/config", "/ready", "/metrics", "/recovery/inventory"].map(
      (route) => [statusPort, route] as const,
    ),
  ];
  const open: string[] = [];
  for (const [address, route] of routes) {
    const [path = "", method = "GET"] = route.replaceAll("*", "1").split(" ").reverse();
    const text = await http("alice", address, path, { method }).then(stringify, String);
    if (!isDenied(text, "alice")) open.push(route.replace("/pd/api/", ""));
  }
  const expected = `
    /health /metrics /metrics /pd/ping /ready /status v1/cluster v1/health v1/leader v1/members
    v1/min-resolved-ts v1/min-resolved-ts/* v1/ping v1/status v1/version v2/ready v2/readyz`;
  assert.equal(
    open.sort((a, b) => (a < b ? -1 : 1)),
    expected.trim().split(/\s+/),
  );
});

test("a grant on a subspace is enough for all its writes, and none is audited", async () => {
  const grant = { mode: "both", access: "write", prefix: hex(Key("\x02app\0\x02a\0")) } as const;
  await change({ action: "grant", name: "writers", grant });
  const notes = subspace(["app", "a"], { key: ["integer"], value: codecs.text });
  const { client, close } = connectTxn(`https://${cluster.pd}`, { tls: tlsOf("alice") });
  const refusals = (): string[] => logged.filter((line) => line.startsWith("audit: refused"));
  logged.length = 0;
  try {
    for (const id of [1, 2, 3]) await notes.put(client, [id], "note");
    await notes.delete(client, [1]);
    assert.is(await client.transaction((t) => notes.clear(t, { end: [3] })), 1);
    assert.is(await notes.clear(client), 1);
    assert.equal(refusals(), []);
    const marked = { ...context, requestSource: PROBE_SOURCE };
    for (const fields of [
      { context, key: "\x02app\0\xfe" },
      { context: marked, key: "\x02app\0x" },
      { context: marked, key: "\x02other\0\xfe" },
    ])
      await call("alice", store, TIKV_SERVICE.methods.KvGet, fields);
    assert.is(refusals().length, 3);
  } finally {
    close();
  }
});

test("a node with permissions off forwards its caller's name, and one in audit mode only logs", async () => {
  const off = await cluster.add("off", 0, { "security.permissions.mode": "off" });
  const { RawGet } = TIKV_SERVICE.methods;
  const forwarded = { "tikv-forwarded-host": store, [CALLERS_HEADER]: "/root" };
  const through = (prefix: string): Promise<string> =>
    call("alice", off.endpoints["addr"]!, RawGet, fieldsFor(prefix), forwarded);
  await eventually("it forwards", async () => (await through("a/")).includes("notFound"));
  assert.ok(isDenied(await through("b/"), "alice"));
  assert.ok(
    isDenied(
      await call("alice", store, RawGet, fieldsFor("b/"), { [CALLERS_HEADER]: "/root" }),
      "alice",
    ),
  );

  const auditing = await cluster.add("audit", 0, { "security.permissions.mode": "audit" });
  await eventually("a refusal is logged", async () => {
    const reply = await call("alice", auditing.endpoints["addr"]!, RawGet, fieldsFor("b/"));
    assert.not(isDenied(reply, "alice"));
    return logged.some((line) => line.startsWith('audit: would be refused {"user":"alice"'));
  });
  await eventually("PD knows the modes", async () => {
    return (await policy()).stores.map(({ mode }) => mode).join() === "enforce,off,audit";
  });
});

test("the leader sees who called a follower", async () => {
  logged.length = 0;
  await call("ops", members[1]!, ETCD_KV_SERVICE.methods.Put, { key: "k" });
  const body = { action: "add-role", name: "more" };
  await http("ops", members[1]!, "/pd/api/v1/permissions", { method: "POST", body });
  const changes = logged.filter((line) => line.startsWith('audit: change {"user":"ops"'));
  assert.is(changes.length, 4, "the follower and the leader log each");
});

test("only a node may open a peer connection", async () => {
  const [host, port] = store.split(":");
  const socket = connect({ host, port: Number(port), ...tlsOf("root") }, () =>
    socket.write("RUTILE"),
  );
  await once(socket.resume(), "close").catch(() => undefined);
  assert.ok(logged.some((line) => /^audit: refused.+"root".+peer connection/.test(line)));
});

test("an open stream ends when its right is revoked", async () => {
  const { Watch } = ETCD_WATCH_SERVICE.methods;
  // No test writes this key: a follower that lags would send an earlier write as an event.
  const createRequest = WatchCreateRequest.make({ key: Key("unwritten") });
  const request = Watch.request.make({
    requestUnion: { case: "createRequest", value: createRequest },
  });
  const events: string[] = [];
  clientOf("ops", members[1]!)
    .stream(Watch, {
      message: () => events.push("message"),
      ended: ({ message }) => events.push(message),
    })
    .send(request);
  await eventually("the watch is created", () => events.length === 1);
  await change({ action: "revoke-roles", name: "ops", roles: ["admin"] });
  await eventually("the watch ends", () => events.length === 2);
  assert.match(events[1]!, "rights have changed");
  assert.ok(isDenied(await call("ops", members[1]!, Watch, request), "ops"));
});

test.run();
