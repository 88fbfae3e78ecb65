/**
 * What a flush and a tombstone say about a replica.
 *
 *   replica     [0, descriptor (metapb.Region bytes), own peer id, merge state?, applied writes?]
 *   tombstone   [1, region, peer, confVer, version, merged into?]
 *   of region 0 [1, 0, peer, confVer, version, promiseMs?, issuedMs?]
 */
import { assert } from "../base/assert.ts";
import type { RegionId } from "../base/ids.ts";
import type { Wire } from "../base/wire.ts";
import { Region } from "../protocol/gen/metapb.ts";
import type { Tombstone } from "./registry.ts";
import { mergeFields, type MergeState, readMergeState } from "./merge-state.ts";
import { type AppliedWrites, readAppliedWrites, withWritesField } from "./applied-writes.ts";

export type ReplicaMeta =
  | {
      readonly type: "replica";
      readonly region: Region;
      readonly peer: number;
      readonly merge: MergeState | undefined;
      readonly appliedWrites: AppliedWrites | undefined;
    }
  | { readonly type: "tombstone"; readonly tombstone: Tombstone };

const REPLICA = 0;
const TOMBSTONE = 1;

export const encodeReplica = (
  region: Region,
  peer: number,
  wire: Wire,
  merge?: MergeState,
  appliedWrites?: AppliedWrites,
): Uint8Array =>
  wire.encode([
    REPLICA,
    Region.encode(region),
    peer,
    ...withWritesField(mergeFields(merge), appliedWrites),
  ]);

export const encodeTombstone = (tombstone: Tombstone, wire: Wire): Uint8Array =>
  wire.encode([
    TOMBSTONE,
    tombstone.region,
    tombstone.peer,
    tombstone.confVer,
    tombstone.version,
    ...(tombstone.mergedInto === undefined ? [] : [tombstone.mergedInto]),
    ...storeFields(tombstone),
  ]);

function storeFields({ promiseMs, issuedMs }: Tombstone): readonly unknown[] {
  if (issuedMs !== undefined) return [promiseMs, issuedMs];
  return promiseMs === undefined ? [] : [promiseMs];
}

/** Decodes what came out of a checksummed file. */
export function decodeMeta(bytes: Uint8Array, wire: Wire): ReplicaMeta {
  const decoded = wire.decode(bytes);
  assert(decoded.ok && Array.isArray(decoded.value), "a replica's meta is a tuple");
  const [kind, first, second, third, fourth, fifth, sixth] = decoded.value as readonly unknown[];
  if (kind === TOMBSTONE) {
    const last = first === 0 ? { promiseMs: fifth as number } : { mergedInto: fifth as RegionId };
    const tombstone = {
      region: first as RegionId,
      peer: second as number,
      confVer: third as number,
      version: fourth as number,
      ...((fifth ?? undefined) === undefined ? {} : last),
      ...(sixth === undefined ? {} : { issuedMs: sixth as number }),
    };
    return { type: "tombstone", tombstone };
  }
  assert(kind === REPLICA && first instanceof Uint8Array, "a replica's meta has a descriptor");
  const region = Region.decode(first);
  assert(region.ok, "a replica's descriptor is well formed");
  return {
    type: "replica",
    region: region.value,
    peer: second as number,
    merge: readMergeState(third ?? undefined),
    appliedWrites: readAppliedWrites(fourth),
  };
}
