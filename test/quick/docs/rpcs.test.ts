/**
 * `docs/reference/rpcs.md` lists what is served, by asking: stores and placement driver are given
 * one empty request of every method there is. `npm run docs` writes the lists.
 */
import * as assert from "uvu/assert";
import { Ticket } from "../../../engine/base/ids.ts";
import {
  COMMAND_OF_METHOD,
  ETCD_CLUSTER_SERVICE,
  ETCD_LEASE_SERVICE,
  ETCD_MAINTENANCE_SERVICE,
  ETCD_WATCH_SERVICE,
  ETCD_KV_SERVICE,
  KEYSPACE_SERVICE,
  META_STORAGE_SERVICE,
  PD_SERVICE,
  TIKV_SERVICE,
} from "../../../engine/protocol/services.ts";
import type { MethodRow, TikvCall } from "../../../engine/protocol/services.ts";
import { step } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { bootstrapped } from "../../rig/placement/cluster.ts";
import { Cluster } from "../../rig/store/harness.ts";
import { step as stepMember, type WatchCall } from "../../../engine/placement/index.ts";
import { isWatch, methodOfPath } from "../../../engine/placement/methods.ts";
import { RESOURCE_MANAGER_SERVICE } from "../../../engine/protocol/gen/resource_manager.ts";
import { checkParts, code, tableOf } from "../../rig/docs/generated.ts";

const test = suite("reference of RPCs");

const UNIMPLEMENTED = 12;
type Rows = Readonly<Record<string, MethodRow<unknown, unknown>>>;

/** Methods of kvproto that the project's own `.proto` files leave out, as nobody serves them. */
const LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  [TIKV_SERVICE.name]: [
    "RegisterLockObserver",
    "CheckLockObserver",
    "RemoveLockObserver",
    "PhysicalScanLock",
    "CoprocessorStream",
    "BatchCoprocessor",
    "DelegateCoprocessor",
    "VersionedCoprocessor",
    "Raft",
    "BatchRaft",
    "Snapshot",
    "TabletSnapshot",
    "ReadIndex",
    "Compact",
    "DispatchMPPTask",
    "CancelMPPTask",
    "EstablishMPPConnection",
    "ReportMPPTaskStatus",
    "IsAlive",
    "GetTiFlashSystemTable",
    "GetEstimateTiCICount",
    "tryAddLock",
    "tryMarkDelete",
    "EstablishDisaggTask",
    "CancelDisaggTask",
    "FetchDisaggPages",
    "GetDisaggConfig",
  ],
  [PD_SERVICE.name]: ["WatchGCSafePointV2", "SyncRegions"],
};

/** A table of the methods, by their service and by how they may be called. */
function page(): string {
  const driver = [
    PD_SERVICE,
    KEYSPACE_SERVICE,
    META_STORAGE_SERVICE,
    RESOURCE_MANAGER_SERVICE,
    ETCD_KV_SERVICE,
    ETCD_CLUSTER_SERVICE,
    ETCD_LEASE_SERVICE,
    ETCD_MAINTENANCE_SERVICE,
    ETCD_WATCH_SERVICE,
  ];
  const answers = driverAnswers();
  const lists = [
    list(TIKV_SERVICE, storeAnswers()),
    ...driver.map((service) => list(service, answers)),
  ];
  return tableOf(["service", "served", "methods"], lists.flat());
}

function list(
  service: { readonly name: string; readonly methods: object },
  answers: (method: string, row: MethodRow<unknown, unknown>) => boolean,
): readonly (readonly string[])[] {
  const rows = Object.entries(service.methods as Rows);
  const served = (method: string, row: MethodRow<unknown, unknown>): string => {
    if (method === "BatchCommands") return "as a stream";
    if (!answers(method, row)) return "no";
    if (row.clientStreaming || row.serverStreaming) return "as a stream";
    return COMMAND_OF_METHOD.has(method)
      ? "as a unary call, and in `BatchCommands`"
      : "as a unary call";
  };
  const leftOut = LEFT_OUT[service.name] ?? [];
  assert.equal(
    leftOut.filter((method) => method in service.methods),
    [],
  );
  const kinds = [
    ...rows.map(([method, row]) => ({ method, how: served(method, row) })),
    ...leftOut.map((method) => ({ method, how: "no" })),
  ];
  return [...Map.groupBy(kinds, ({ how }) => how)]
    .sort(([a], [b]) => Number(a === "no") - Number(b === "no"))
    .map(([how, all]) => [
      code(service.name),
      how,
      all.map(({ method }) => code(method)).join(", "),
    ]);
}

function storeAnswers(): (method: string, row: MethodRow<unknown, unknown>) => boolean {
  const cluster = new Cluster(1);
  cluster.run(4000);
  const [node] = cluster.nodes;
  return (method, row) => {
    assert.ok(node?.state !== undefined);
    const call = { method, request: row.request.make() } as TikvCall;
    const input = { type: "request", ticket: Ticket(1e6), call } as const;
    const { effects } = step(node.state, cluster.now, node.tables, [input]);
    return !effects.some((effect) => effect.type === "refuse" && effect.code === UNIMPLEMENTED);
  };
}

function driverAnswers(): (method: string, row: MethodRow<unknown, unknown>) => boolean {
  const cluster = bootstrapped();
  return (_, row) => {
    const method = methodOfPath(row.path);
    const request = { ...(row.request.make() as object), header: cluster.header() };
    if (isWatch(method)) {
      const call = { method, request: row.request.make() } as WatchCall;
      const node = cluster.node(1);
      const input = { type: "stream", ticket: Ticket(1), event: "opened", call } as const;
      return (
        stepMember(cluster.stateOf(1), cluster.clock(node), [input]).state.watching.streams.size ===
        1
      );
    }
    const answer = cluster.ask(1, method as "GetRegion", request as never);
    // Go clients read the header without a test for nil.
    if (answer.type === "reply" && "header" in answer.reply.response)
      assert.ok(answer.reply.response.header, `the reply to ${method} has a header`);
    return answer.type !== "refuse" || answer.code !== UNIMPLEMENTED;
  };
}

test("the page names every method of every service, and says truly how it is served", () => {
  checkParts("docs/reference/rpcs.md", { methods: page() });
});

test.run();
