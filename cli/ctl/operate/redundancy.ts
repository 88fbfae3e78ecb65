/** Applies the engine's check of redundancy to a running cluster, and explains its decision. */
import { setTimeout as sleep } from "node:timers/promises";
import { nearestName } from "../../../engine/base/spelling.ts";
import { gatherEvidence, mayPass } from "../../../client/core/redundancy.ts";
import type { StoreRow } from "../../../engine/placement/admin/dashboard-types.ts";
import {
  checkRedundancy,
  concernsMembers,
} from "../../../engine/placement/admin/redundancy/check.ts";
import { concernsRegions } from "../../../engine/placement/admin/redundancy/regions.ts";
import type { Change, Decision, Layout } from "../../../engine/placement/admin/redundancy/types.ts";
import { defaultRules, labelValue } from "../../../engine/placement/policy/rules.ts";
import { type Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { MIB } from "../../../server/dashboard/stores.ts";
import { printable } from "../../../runtime/printable.ts";
import { note } from "../live/output.ts";
import type { Session } from "../live/session.ts";
import { fetchStores } from "../live/topology.ts";
import { firstOf, guard, type OperateFlags, read } from "./api.ts";
import { demandConsent } from "../live/confirmation.ts";
import { checkMembers, fetchMembers, memberLinks } from "./probe-members.ts";
import { storeProbes } from "./probe-stores.ts";
import { allRegions, allStores, fetchRules, fetchSettings } from "./survey.ts";
import { StoredBytes, UncompressedBytes } from "../../../engine/base/sizes.ts";
import { storedSize } from "../../../engine/placement/admin/redundancy/capacity.ts";

interface Explained extends Decision {
  readonly remedies: readonly string[];
}

const RETRY_MS = 500;

export async function decide(session: Session, change: Change): Promise<Explained> {
  const [stores, rows] = [await allStores(session), await fetchStores(session)];
  const members = concernsMembers(change) ? await fetchMembers(session) : [];
  const hasRegions = concernsRegions(change) || change.type === "set_rules";
  const layout: Layout = {
    stores,
    members,
    rules: hasRegions ? await fetchRules(session) : defaultRules(),
    regions: hasRegions && stores.length > 0 ? await allRegions(session) : [],
    ...(await spaceOf(session, change, rows)),
  };
  const { close, ...probes } = storeProbes(session, rows);
  const evidence = await gatherEvidence(change, layout, {
    ...probes,
    members: (names) => checkMembers(session, members, names),
    memberLinks: (from, to) =>
      memberLinks(
        session,
        members.find(({ name }) => name === from)!,
        to,
      ),
  }).finally(close);
  const decision = checkRedundancy(change, layout, evidence);
  const has = (cause: string): boolean => decision.objections.some((one) => one.cause === cause);
  const down = [...evidence.stores].flatMap(([id, { isServing, problem }]) =>
    isServing ? [] : [`store ${id} ${problem}`],
  );
  const remedies: string[] = [];
  if (change.type === "remove_stores" && has("stores_down"))
    remedies.push(
      "start the stores that are down, or if they are lost, use rutile ctl unsafe-recovery",
    );
  else if (change.type === "remove_stores" && has("shortage"))
    remedies.push(...firstOf(down), `${down.length > 0 ? "start or " : ""}add a store first`);
  else if (change.type === "set_rules" && has("stores_down"))
    remedies.push("first start these stores, or remove them with rutile ctl store remove --lost");
  else if (mayPass(decision)) remedies.push("try again later");
  return { ...decision, remedies };
}

async function spaceOf(
  session: Session,
  change: Change,
  rows: readonly StoreRow[],
): Promise<Pick<Layout, "room" | "sizes">> {
  const sizes = new Map<number, StoredBytes>();
  if (change.type !== "remove_stores") return { room: new Map(), sizes };
  for (const { id, state, usedBytes } of rows) {
    if (state !== "Offline" && !change.stores.includes(id)) continue;
    const { regions } = await read<{
      regions: readonly { id: number; approximate_size: number }[];
    }>(session, `regions/store/${id}`);
    const all = UncompressedBytes(
      MIB * regions.reduce((sum, one) => sum + one.approximate_size, 0),
    );
    for (const region of regions) {
      const size = storedSize(UncompressedBytes(MIB * region.approximate_size), all, usedBytes);
      if (size > (sizes.get(region.id) ?? 0)) sizes.set(region.id, size);
    }
  }
  const spare = 1 - (await fetchSettings(session))["low-space-ratio"];
  const room = new Map(
    rows.map((row) => [row.id, StoredBytes(row.availableBytes - spare * row.capacityBytes)]),
  );
  return { room, sizes };
}

/** Regions that move or catch up are checked again until `--wait`, or else `--timeout`, ends. */
async function awaitDecision(
  session: Session,
  flags: OperateFlags,
  change: Change,
): Promise<Explained> {
  const deadline = performance.now() + (flags.wait ?? session.connection.timeoutMs);
  for (let shown = ""; ; await sleep(RETRY_MS)) {
    const decision = await decide(session, change);
    if (!mayPass(decision) || performance.now() >= deadline) return decision;
    const { text } = decision.objections[0]!;
    if (text !== shown) note(flags, `waiting: ${printable((shown = text))}`);
  }
}

/** Fields for the JSON result of a command. */
export interface Approval {
  readonly warnings?: readonly string[];
}

/** Refuses `action` unless the check approves. A loss of redundancy also needs consent. */
export async function approve(
  session: Session,
  flags: OperateFlags,
  action: string,
  change: Change,
): Promise<Approval> {
  const warnings: string[] = [];
  await guard(flags, action, async () => {
    let decision = await awaitDecision(session, flags, change);
    const asks = decision.objections.length === 0 && decision.losses.length > 0 && !flags.yes;
    if (asks) {
      await demandConsent(action, decision.losses.join("; "));
      // Nodes may have failed while the question was open.
      decision = await awaitDecision(session, flags, change);
    }
    if (!asks) warnings.push(...decision.losses);
    const remedy = change.type === "set_rules" ? "add or label stores" : "start another store";
    if (decision.warnings.length > 0) warnings.push(`${remedy}: ${decision.warnings.join("; ")}`);
    return [...firstOf(decision.objections.map(({ text }) => text)), ...decision.remedies];
  });
  for (const text of warnings) note(flags, `warning: ${printable(text)}`);
  return warnings.length === 0 ? {} : { warnings };
}

/** A location label that no store has keeps no replicas apart. A store's `host` has a default. */
export function warnOfLabels(
  flags: OperateFlags,
  names: readonly string[],
  stores: readonly Store[],
): void {
  const labels = stores.flatMap((one) => (one.state === StoreState.Tombstone ? [] : one.labels));
  for (const name of new Set(stores.length === 0 ? [] : names)) {
    if (name === "host" || labelValue(labels, name) !== "") continue;
    const nearest = nearestName(name, [...labels.map(({ key }) => key), "host"]);
    const hint = nearest === undefined ? "" : `; did you mean ${nearest}?`;
    note(flags, printable(`warning: no store has the location label ${name}${hint}`));
  }
}
