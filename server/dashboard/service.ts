/** Says whether the data is served. */
import type { StoreRow } from "../../engine/placement/admin/dashboard-types.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import type { RegionInfo } from "../../engine/placement/catalog/registry.ts";
import { plural } from "../../runtime/text.ts";
import { hasQuorum, isDown } from "./regions.ts";
import { doubtfulStores } from "./survival.ts";

/** Counts the regions that it is given. */
export class ServiceTally {
  readonly #context: CallContext;
  readonly #doubtful: ReadonlySet<number>;
  #regions = 0;
  #stopped = 0;
  #unknown = 0;

  constructor(context: CallContext, stores: readonly StoreRow[]) {
    this.#context = context;
    this.#doubtful = doubtfulStores(context, stores);
  }

  add(info: RegionInfo): void {
    const { peers } = info.region;
    const down = peers.filter((peer) => isDown(this.#context, info, peer));
    const absent = peers.filter((peer) => down.includes(peer) || this.#doubtful.has(peer.storeId));
    const isLed = info.leader !== undefined && !isDown(this.#context, info, info.leader);
    this.#regions += 1;
    if (!hasQuorum(peers, down)) this.#stopped += 1;
    else if (!isLed || !hasQuorum(peers, absent)) this.#unknown += 1;
  }

  /** Whole sentences. `holes` counts the key ranges without a known region. */
  describe(holes: number): readonly string[] {
    const all = this.#regions;
    if (this.#stopped === all) return ["No data is served."];
    const part = (count: number): string =>
      `${count.toLocaleString("en")} of ${plural(all, "region")}`;
    const lines: string[] = [];
    if (this.#stopped > 0) lines.push(`The data in ${part(this.#stopped)} is not served.`);
    if (this.#unknown > 0)
      lines.push(`It is not known whether the data in ${part(this.#unknown)} is served.`);
    if (holes > 0) lines.push(`No region is known for ${plural(holes, "key range")}.`);
    return lines.length === 0 ? ["All data is served."] : lines;
  }
}
