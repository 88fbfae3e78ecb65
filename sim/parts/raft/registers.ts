/** One-phase commits to a few keys, and what any read of them must return. */
import type { Key } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { containsKey, epochOf, isInitialized } from "../../../engine/region/descriptor.ts";
import type { Replica } from "../../../engine/store/index.ts";
import { noteRead } from "../../checkers/merges.ts";
import { checkName } from "../../checkers/verdict.ts";
import { issueTimestamp } from "./placement.ts";
import { type Node, replicasOf, type Stores } from "./stores.ts";

const CHECK = checkName("possible reads");

export type Request = readonly [call: TikvCall, onReply: (reply: TikvReply) => void];

export const contextOf = ({ region, peer }: Replica, more?: Partial<kv.Context>): kv.Context =>
  kv.Context.make({ regionId: region.id, regionEpoch: region.regionEpoch, peer, ...more });

/** A value is its start timestamp, so values grow in the order of their commits. */
export class Register {
  readonly key: Key;
  /** The key, encoded as in the boundaries of regions. */
  readonly stored: Key;
  readonly #acknowledged: { readonly commitTs: bigint; readonly value: bigint }[] = [];
  /** The stale read with the greatest timestamp. */
  #stale = { ts: 0n, value: 0n };

  constructor(key: Key) {
    this.key = key;
    this.stored = encodeKey(key);
  }

  replicaOn(node: Node): Replica | undefined {
    return replicasOf(node).find(
      ({ region }) => isInitialized(region) && containsKey(region, this.stored),
    );
  }

  /** The store that leads the key in the latest version and term. */
  leaderIn({ nodes }: Stores): Node | undefined {
    const rank = (node: Node): number => {
      const replica = this.replicaOn(node);
      if (replica?.raft.role !== "leader") return 0;
      return epochOf(replica.region).version * 1e6 + replica.raft.term;
    };
    return nodes.filter(rank).sort((a, b) => rank(b) - rank(a))[0];
  }

  /** Does nothing if `node` no longer has the key. */
  write(stores: Stores, node: Node, onCommit?: () => void): void {
    const replica = this.replicaOn(node);
    if (replica === undefined) return;
    const { key } = this;
    const startVersion = issueTimestamp(stores.pd, stores.timeUs);
    const value = new Uint8Array(BigUint64Array.of(startVersion).buffer);
    const mutations = [kv.Mutation.make({ op: kv.Op.Put, key, value })];
    const fields = { context: contextOf(replica), mutations, primaryLock: key, startVersion };
    const request = kv.PrewriteRequest.make({ ...fields, tryOnePc: true });
    stores.request(node, { method: "KvPrewrite", request }, ({ response }) => {
      const commitTs = (response as kv.PrewriteResponse).onePcCommitTs;
      if (commitTs === 0n) return;
      onCommit?.();
      if (stores.isCopy) return;
      this.#acknowledged.push({ commitTs, value: startVersion });
      const isSeen = commitTs > this.#stale.ts || startVersion <= this.#stale.value;
      stores.verify(node, CHECK, isSeen, `commits ${key} below a stale read that has missed it`);
    });
  }

  /** A read that begins now, at a store that has the key. */
  read(
    stores: Stores,
    node: Node,
    ts: bigint,
    how: Partial<kv.Context>,
    onValue?: () => void,
  ): Request {
    const { key } = this;
    const context = contextOf(this.replicaOn(node)!, how);
    const call = {
      method: "KvGet",
      request: kv.GetRequest.make({ context, key, version: ts }),
    } as const;
    const visible = this.#acknowledged.filter(({ commitTs }) => commitTs <= ts);
    const onReply = (reply: TikvReply): void => {
      const { regionError, error, notFound, value: bytes } = reply.response as kv.GetResponse;
      if ((regionError ?? error) !== undefined) return;
      if (!stores.isCopy) noteRead(stores.world, call, { type: "reply", reply }, 0n);
      const value = notFound ? 0n : new BigUint64Array(bytes.slice().buffer)[0]!;
      if (context.staleRead && ts > this.#stale.ts) this.#stale = { ts, value };
      const isCurrent = visible.every((write) => write.value <= value);
      const what = context.staleRead ? "a stale read" : "a read";
      stores.verify(node, CHECK, isCurrent, `misses an acknowledged write in ${what} of ${key}`);
      onValue?.();
    };
    return [call, onReply];
  }
}
