/** ImportSST calls in the order in which TiDB makes them. */
import { Key } from "../../engine/base/bytes.ts";
import type { Route } from "../../client/core/routing/regions.ts";
import {
  DuplicateDetectRequest,
  type KvPair,
  SSTMeta,
  type WriteBatch,
  type WriteRequest,
} from "../../engine/protocol/gen/import_sstpb.ts";
import type { Peer } from "../../engine/protocol/gen/metapb.ts";
import type { ImportCall, ImportReply } from "../../engine/protocol/services.ts";
import { contextOf } from "../cluster/replicas.ts";
import { schedule } from "../kernel/event-queue.ts";
import type { World } from "../kernel/world.ts";
import { openStream } from "../kernel/streams.ts";

const TIMEOUT_US = 3_000_000;

export type Target = Pick<Route, "region" | "peer">;

export class ImportCalls {
  readonly #world: World;
  readonly #node: number;
  #uploads = 0;

  constructor(world: World, node: number) {
    this.#world = world;
    this.#node = node;
  }

  /** Writes to all peers. Returns the leader's metas, or none after a failure. */
  async write(
    { region, peer }: Target,
    batches: readonly WriteBatch[],
  ): Promise<readonly SSTMeta[]> {
    const uuid = Key(`${this.#node}/${(this.#uploads += 1)}`.padEnd(16));
    const meta = SSTMeta.make({ uuid, regionId: region.id, regionEpoch: region.regionEpoch });
    const write = (chunk: WriteRequest["chunk"]): ImportCall => ({
      method: "Write",
      request: { chunk },
    });
    const first = write({ case: "meta", value: meta });
    const rest = batches.map((value) => write({ case: "batch", value }));
    for (const other of region.peers) if (other.id !== peer.id) void this.#call(other, first, rest);
    const reply = (await this.#call(peer, first, rest))?.[0];
    return reply?.method === "Write" ? reply.response.metas : [];
  }

  /** True if the store has acknowledged the ingestion. */
  async ingest(target: Target, ssts: readonly SSTMeta[]): Promise<boolean> {
    const request = { context: contextOf(target.region, target.peer), ssts };
    const reply = (await this.#call(target.peer, { method: "MultiIngest", request }))?.[0];
    return reply?.method === "MultiIngest" && reply.response.error === undefined;
  }

  /** Undefined after a failure. */
  async duplicates(
    target: Target,
    fields: Partial<DuplicateDetectRequest>,
  ): Promise<readonly KvPair[] | undefined> {
    const request = DuplicateDetectRequest.make({
      ...fields,
      context: contextOf(target.region, target.peer),
    });
    const replies = await this.#call(target.peer, { method: "DuplicateDetect", request });
    const responses = replies?.flatMap((one) =>
      one.method === "DuplicateDetect" ? one.response : [],
    );
    if (responses?.some(({ regionError }) => regionError !== undefined) === true) return undefined;
    return responses?.flatMap(({ pairs }) => pairs);
  }

  /** All replies of a stream that ends with status OK. */
  #call(
    { storeId }: Peer,
    first: ImportCall,
    rest?: readonly ImportCall[],
  ): Promise<readonly ImportReply[] | undefined> {
    const world = this.#world;
    const store = world.stores.find(({ id }) => id === storeId);
    if (store === undefined) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const replies: ImportReply[] = [];
      let hasEnded = false;
      const end = (isOk: boolean): void => {
        hasEnded = true;
        world.needsDrain = true;
        resolve(isOk ? replies : undefined);
      };
      const stream = openStream<ImportCall, ImportReply>(world, this.#node, store, first, {
        message(reply, consumed) {
          replies.push(reply);
          consumed();
        },
        ended: (code) => end(code === 0),
      });
      for (const call of rest ?? []) stream.send(call);
      if (rest !== undefined) stream.halfClose();
      const run = (): void => {
        if (hasEnded) return;
        stream.cancel();
        end(false);
      };
      schedule(world.queue, world.timeUs + TIMEOUT_US, { type: "action", name: "timeout", run });
    });
  }
}
