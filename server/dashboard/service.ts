/** Says whether the data is served, and what the loss of one more node would do. */
import { NO_LEADER } from "../../engine/base/problems.ts";
import type { MemberRow, StoreRow } from "../../engine/placement/admin/dashboard-types.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import { byId, type RegionInfo } from "../../engine/placement/catalog/registry.ts";
import { plural } from "../../runtime/text.ts";
import { isUnavailable, isUnheard } from "./health.ts";
import { hasQuorum, isDown } from "./regions.ts";
import { storeReports } from "./stores.ts";

const MAX_NAMED = 6;

/** Counts the regions that it is given. */
export class ServiceTally {
  readonly #context: CallContext;
  /** The stores that are not known to be down, but may not count towards a quorum. */
  readonly #doubtful: ReadonlySet<number>;
  #regions = 0;
  #stopped = 0;
  #unknown = 0;
  /** For each store, the served regions whose quorum needs it. */
  readonly #needs = new Map<number, number>();

  constructor(context: CallContext, stores: readonly StoreRow[]) {
    this.#context = context;
    const doubtful = stores.filter((store) => isUnavailable(store) || isUnheard(store));
    this.#doubtful = new Set([...doubtful.map(({ id }) => id), ...storesWithoutLeader(context)]);
  }

  add(info: RegionInfo): void {
    const { peers } = info.region;
    const down = peers.filter((peer) => isDown(this.#context, info, peer));
    const absent = peers.filter((peer) => down.includes(peer) || this.#doubtful.has(peer.storeId));
    const isLed = info.leader !== undefined && !isDown(this.#context, info, info.leader);
    this.#regions += 1;
    if (!hasQuorum(peers, down)) this.#stopped += 1;
    else if (!isLed || !hasQuorum(peers, absent)) this.#unknown += 1;
    else {
      for (const peer of peers) {
        if (absent.includes(peer) || hasQuorum(peers, [...absent, peer])) continue;
        this.#needs.set(peer.storeId, (this.#needs.get(peer.storeId) ?? 0) + 1);
      }
    }
  }

  /** Whole sentences. `holes` counts the key ranges without a known region. */
  describe(members: readonly MemberRow[], holes: number): readonly string[] {
    const all = this.#regions;
    if (this.#stopped === all) return ["No data is served."];
    const part = (count: number): string =>
      `${count.toLocaleString("en")} of ${plural(all, "region")}`;
    const lines: string[] = [];
    if (this.#stopped > 0) lines.push(`The data in ${part(this.#stopped)} is not served.`);
    if (this.#unknown > 0)
      lines.push(`It is not known whether the data in ${part(this.#unknown)} is served.`);
    if (holes > 0) lines.push(`No region is known for ${plural(holes, "key range")}.`);
    const isServed = lines.length === 0;
    if (isServed) lines.push("All data is served.");
    const losses = [...this.#storeLoss(part), ...memberLoss(members)];
    if (isServed && losses.length === 0) losses.push("It would survive the loss of any one node.");
    return [...lines, ...losses];
  }

  #storeLoss(part: (count: number) => string): readonly string[] {
    if (this.#needs.size === 0) return [];
    const counts = [...this.#needs.values()];
    const most = Math.max(...counts);
    const stores = anyOf([...this.#needs.keys()].sort((a, b) => a - b).map(String));
    const bound = counts.every((count) => count === most) ? "" : "up to ";
    return [`The loss of store ${stores} would stop ${bound}${part(most)}.`];
  }
}

/**
 * The stores on which a region finds no leader although a quorum of its stores is up. They reach PD
 * but not each other, and no leader is left to report that. A store names only a few regions.
 */
const storesWithoutLeader = (context: CallContext): readonly number[] =>
  storeReports(context).flatMap(({ id, line }) => {
    const [message, subject = ""] = line.split(": ");
    if (message !== NO_LEADER) return [];
    const info = byId(context.leadership.registry, Number(subject.slice("region ".length)));
    if (info === undefined) return [];
    const { peers } = info.region;
    const down = peers.filter((peer) => isDown(context, info, peer));
    return hasQuorum(peers, down) && peers.some(({ storeId }) => storeId === id) ? [id] : [];
  });

function memberLoss(members: readonly MemberRow[]): readonly string[] {
  const working = members.filter(({ problem }) => problem === undefined).map(({ name }) => name);
  if (working.length === 0 || 2 * (working.length - 1) > members.length) return [];
  return [`The loss of placement member ${anyOf(working)} would stop all transactions.`];
}

/** Such as `1, 2 or 5`. */
function anyOf(names: readonly string[]): string {
  const rest = names.length - MAX_NAMED;
  const listed = rest > 1 ? [...names.slice(0, MAX_NAMED), `one of ${rest} others`] : names;
  return new Intl.ListFormat("en-GB", { type: "disjunction" }).format(listed);
}
