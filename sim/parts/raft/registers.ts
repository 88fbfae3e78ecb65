/** One-phase commits to a few keys, and what any read of them must return. */
import type { Key } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { Replica } from "../../../engine/store/index.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import type { World } from "../../kernel/world.ts";

const CHECK = checkName("possible reads");

/** Mutable. A value is its start timestamp, so values grow in the order of their commits. */
export interface Register {
  readonly key: Key;
  /** As in the boundaries of regions. */
  readonly stored: Key;
  readonly acknowledged: { readonly commitTs: bigint; readonly value: bigint }[];
  /** The stale read with the greatest timestamp. */
  stale: { readonly ts: bigint; readonly value: bigint; readonly by: string } | undefined;
}

export const registerOf = (key: Key): Register => ({
  key,
  stored: encodeKey(key),
  acknowledged: [],
  stale: undefined,
});

const contextOf = ({ region, peer }: Replica, more?: Partial<kv.Context>): kv.Context =>
  kv.Context.make({ regionId: region.id, regionEpoch: region.regionEpoch, peer, ...more });

export function writeCall({ key }: Register, replica: Replica, startVersion: bigint): TikvCall {
  const value = new Uint8Array(BigUint64Array.of(startVersion).buffer);
  const mutations = [kv.Mutation.make({ op: kv.Op.Put, key, value })];
  const fields = { context: contextOf(replica), mutations, primaryLock: key, startVersion };
  return { method: "KvPrewrite", request: kv.PrewriteRequest.make({ ...fields, tryOnePc: true }) };
}

/** 0 if the write was refused. */
export const commitTsOf = ({ method, response }: TikvReply): bigint =>
  method === "KvPrewrite" ? response.onePcCommitTs : 0n;

export function acknowledge(
  world: World,
  register: Register,
  value: bigint,
  commitTs: bigint,
): void {
  const { key, stale, acknowledged } = register;
  acknowledged.push({ commitTs, value });
  if (stale === undefined || commitTs > stale.ts || value <= stale.value) return;
  const text = `${key} commits at ${commitTs}, which a stale read at ${stale.ts} on ${stale.by} has missed`;
  violated(world, CHECK, text, { nodes: [stale.by] });
}

export interface Read {
  readonly call: TikvCall;
  /** Judges the reply of the store `by`. False if it has no value. */
  readonly check: (reply: TikvReply, by: string) => boolean;
}

/** A read that begins now. */
export function readOf(
  world: World,
  register: Register,
  replica: Replica,
  ts: bigint,
  kind: "leader" | "replica" | "stale",
): Read {
  const { key, acknowledged } = register;
  let least = 0n;
  for (const { commitTs, value } of acknowledged)
    if (commitTs <= ts && value > least) least = value;
  const context = contextOf(replica, {
    staleRead: kind === "stale",
    replicaRead: kind === "replica",
  });
  return {
    call: { method: "KvGet", request: kv.GetRequest.make({ context, key, version: ts }) },
    check({ method, response }, by) {
      if (method !== "KvGet" || (response.regionError ?? response.error) !== undefined)
        return false;
      const value = response.notFound ? 0n : new BigUint64Array(response.value.slice().buffer)[0]!;
      if (kind === "stale" && ts > (register.stale?.ts ?? 0n)) register.stale = { ts, value, by };
      if (value >= least) passed(world, CHECK);
      else {
        const text = `a ${kind} read of ${key} at ${ts} on ${by} misses the acknowledged write ${least}`;
        violated(world, CHECK, text, { nodes: [by], group: replica.region.id });
      }
      return true;
    },
  };
}
