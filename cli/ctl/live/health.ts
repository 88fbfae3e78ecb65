/**
 * `health`: the placement leader's verdict, a timestamp, a call to each store, and unfinished
 * restores. The leader notices a dead store only after its heartbeats have been missing for a
 * while.
 */
import { Ending } from "../../../client/core/calls/signals.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type {
  Health,
  Overview,
  StoreRow,
} from "../../../engine/placement/admin/dashboard-types.ts";
import {
  type Survival,
  survivalLines,
  survivalText,
} from "../../../engine/placement/admin/redundancy/survival.ts";
import { isUnavailable } from "../../../server/dashboard/health.ts";
import { HEALTH_SERVICE } from "../../../engine/protocol/services.ts";
import { PdAccess } from "../../backup/pd-access.ts";
import { unfinishedRestores } from "../../backup/restore-records.ts";
import type { Connection } from "../../common/connection.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { pdRequest } from "../../common/pd-http.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import { certificateWarnings } from "./certificates.ts";
import { indexHealth } from "./index-health.ts";
import { print } from "./output.ts";
import { withSession } from "./session.ts";
import type { Session, SessionFlags } from "./session.ts";
import { fetchStores } from "./topology.ts";

interface Report extends Health {
  /**
   * Expiring certificates, wrong clocks, what holds back GC, and unfinished indexes. Absent if
   * there are none.
   */
  readonly warnings?: readonly string[];
  /** Whether any one node or zone may be lost. It does not affect the status. */
  readonly survival?: Survival & { readonly text: string };
  /** Absent without a reply from a leader. */
  readonly cluster?: Pick<Overview, "members" | "regions"> & {
    readonly id: string;
    readonly timestamp: bigint;
    readonly stores: { readonly count: number; readonly serving: number };
    /** Set if the search for collections has skipped keys, or has not ended in time. */
    readonly indexesUnchecked?: boolean;
  };
}

const STATUSES = { healthy: 0, degraded: EXIT.negative, unavailable: EXIT.unavailable };
const PARALLEL_PROBES = 128;
/** `grpc.health.v1`'s status. */
const SERVING = 1;

export async function health(flags: SessionFlags): Promise<void> {
  const report = await withSession(flags, check).catch((error: unknown): Report => {
    const isSilent = error instanceof CommandError && error.status === EXIT.unavailable;
    if (!isSilent && !(error instanceof ClientError)) throw error;
    return { status: "unavailable", problems: [error.message] };
  });
  process.exitCode = STATUSES[report.status];
  print(flags, report, () => linesOf(report));
}

async function check(session: Session): Promise<Report> {
  const { connection, cluster } = session;
  const overview = await pdRequest<Overview>(connection, "/dashboard/api/overview");
  const timestamp = await cluster.placement.timestamp(session.backoff());
  const all = await fetchStores(session);
  const expected = all.filter(({ state }) => state === "Up" || state === "Offline");
  const silent = new Map<StoreRow, string>();
  for (let at = 0; at < expected.length; at += PARALLEL_PROBES) {
    const batch = expected.slice(at, at + PARALLEL_PROBES);
    const found = await Promise.all(batch.map((one) => probe(one, connection)));
    for (const [i, failure] of found.entries()) if (failure) silent.set(batch[i]!, failure);
  }
  const failures = [...silent.values()];
  const stores = { count: all.length, serving: expected.length - failures.length };
  let { status } = overview.health;
  const restores = await restoresOf(session);
  if (status === "healthy" && failures.length + restores.length > 0) status = "degraded";
  if (stores.serving === 0) status = "unavailable";
  const { clusterId: id, members, regions } = overview;
  const problems = [...failures, ...overview.health.problems, ...restores];
  const nodes = [
    ...members.map(({ name, url }) => ({ name: `member ${name}`, address: url })),
    ...expected.map((store) => ({ name: `store ${store.id}`, address: store.address })),
  ];
  const expiring = await certificateWarnings(nodes, connection, Date.now());
  const indexes = status === "unavailable" ? undefined : await indexHealth(session);
  const warnings = [...(overview.warnings ?? []), ...expiring, ...(indexes?.warnings ?? [])];
  const summary = {
    id,
    timestamp,
    members,
    stores,
    regions,
    ...(indexes?.isCut === true && { indexesUnchecked: true }),
  };
  // The leader has not noticed a store that fails only the probe, so its yes would be outdated.
  const isOutdated = expected.some((store) => silent.has(store) && !isUnavailable(store));
  const survival = isOutdated ? undefined : overview.survival;
  return {
    status,
    problems,
    ...(warnings.length > 0 && { warnings }),
    ...(survival && { survival: { ...survival, text: survivalText(survival) } }),
    cluster: summary,
  };
}

function restoresOf({ cluster, connection, options }: Session): Promise<string[]> {
  const run = { connect: () => cluster, stop: new Ending(), timeoutMs: options.timeoutMs };
  return unfinishedRestores(new PdAccess(run, connection)).catch((error: unknown) => {
    // A cluster of feature level 1 has no etcd store.
    if (error instanceof CommandError && error.status === EXIT.refused) return [];
    throw error;
  });
}

/** The problem, if the store does not serve. */
export async function probe(
  { id, address }: StoreRow,
  { options, timeoutMs }: Connection,
): Promise<string | undefined> {
  const client = createGrpcClient(address, options.tls);
  const result = await client.unary(HEALTH_SERVICE.methods.Check, { service: "" }, { timeoutMs });
  client.close();
  if (result.ok && result.response.status === SERVING) return undefined;
  const cause = result.ok
    ? "not serving"
    : result.message.replace(/^.*\(caused by: (.*)\)$/s, "$1");
  return `store ${id} at ${address}: ${cause}`;
}

function linesOf({
  status,
  problems,
  warnings = [],
  survival,
  cluster,
}: Report): readonly string[] {
  const notes = [...problems, ...warnings.map((warning) => `warning: ${warning}`)];
  const verdict = [status, ...notes.map((note) => `  ${note}`)];
  if (cluster === undefined) return verdict;
  const { id, members, stores, regions } = cluster;
  const reachable = members.filter((member) => member.reachable).length;
  const leader = members.find((member) => member.leader)?.name ?? "unknown";
  return [
    ...verdict,
    "",
    `cluster  ${id}`,
    `members  ${reachable} of ${members.length} reachable, leader ${leader}`,
    `stores   ${stores.serving} of ${stores.count} serving`,
    `regions  ${regions.count}`,
    ...(cluster.indexesUnchecked ? ["indexes  not all checked: see rutile ctl collections"] : []),
    ...(regions.count === 0 ? [] : ["", ...survivalLines(survival)]),
  ];
}
