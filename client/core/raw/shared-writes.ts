/**
 * Gathers raw writes into shared requests while their region has many requests in progress. The
 * bound on those requests then does not limit the rate of writes. A shared request is an ordinary
 * `RawBatchPut` or `RawBatchDelete`, which TiKV and the stores of every release accept.
 */
import type { Backoff } from "../calls/backoff.ts";
import { Ending } from "../calls/signals.ts";
import type { Cluster, Located } from "../routing/cluster.ts";
import { sendShared } from "./shared-request.ts";
import { type Item, WaitingWrite } from "./waiting-write.ts";
import type { KeysCall } from "./write-calls.ts";
import { MAX_WRITES_PER_REGION } from "../routing/write-fence.ts";

/** The region's other permits are kept for shared requests, so that these need not wait. */
export const MAX_SINGLE_WRITES: number = MAX_WRITES_PER_REGION / 2;
/** Each further request in progress lengthens the gathering, so the permits last for 4 s. */
const GATHER_MS_PER_REQUEST = 1 / 8;
const MAX_KEYS = 512;
/**
 * Requests of this size travel in the store's stream, which costs less than a call of their own.
 */
const MAX_BYTES = 60 << 10;

/** The writes that leave together, in one request for each of their kinds. */
interface Gathering {
  readonly located: Located;
  readonly byKind: Map<string, Item[]>;
  readonly sent: Ending;
  keys: number;
  bytes: number;
}

export class SharedWrites {
  readonly cluster: Cluster;
  /** By region id. */
  readonly #gatherings = new Map<number, Gathering>();

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /** Whether a new write to the region must share its request. */
  isNeeded(region: number): boolean {
    return this.#gatherings.has(region) || this.#excess(region) >= 0;
  }

  /** Writes the keys of `call`, which lie in `located`. */
  async write(backoff: Backoff, located: Located, call: KeysCall): Promise<void> {
    backoff.check();
    const write = new WaitingWrite(backoff, call, this.cluster.fencing);
    const { id } = located.route.region;
    const open = this.#gatherings.get(id);
    if (open !== undefined && !this.#fits(open, located, write)) this.#send(open);
    const gathering = this.#gatherings.get(id) ?? this.#open(located);
    const { kind, items } = write;
    if (gathering.byKind.get(kind)?.push(...items) === undefined)
      gathering.byKind.set(kind, [...items]);
    gathering.keys += items.length;
    gathering.bytes += write.bytes;
    await write.outcome();
  }

  #excess(region: number): number {
    return this.cluster.fencing.inProgress(region) - MAX_SINGLE_WRITES;
  }

  #fits(open: Gathering, { route: { region } }: Located, write: WaitingWrite): boolean {
    const { items, bytes } = write;
    if (open.keys + items.length > MAX_KEYS || open.bytes + bytes > MAX_BYTES) return false;
    return open.located.route.region.regionEpoch?.version === region.regionEpoch?.version;
  }

  #open(located: Located): Gathering {
    const { id } = located.route.region;
    const sent = new Ending();
    const gathering: Gathering = { located, byKind: new Map(), sent, keys: 0, bytes: 0 };
    this.#gatherings.set(id, gathering);
    const ms = 1 + Math.floor(Math.max(0, this.#excess(id)) * GATHER_MS_PER_REQUEST);
    void this.cluster.ports.clock.sleep(ms, sent).then(() => this.#send(gathering));
    return gathering;
  }

  #send({ located, byKind, sent }: Gathering): void {
    if (sent.aborted) return;
    sent.abort();
    this.#gatherings.delete(located.route.region.id);
    for (const items of byKind.values()) void sendShared(this.cluster, { located, items });
  }
}
