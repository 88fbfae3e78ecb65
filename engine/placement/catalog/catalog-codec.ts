/**
 * The catalog as bytes, for checkpoints and snapshots. At level 1 it was written as one tuple:
 *
 *   catalog  [clusterId | nil, nextId, windowEnd, bootstrapped, maxPeerCount, clusterVersion,
 *             [store, …], [region, …],
 *             [gc, transaction, moves, [[id, ts, expiresAt] or [id, ts, expiresAt, true], …]],
 *             external, [[id, directory, role], …]]       role: 0 voter, 1 learner, 2 removed
 *
 * Catalogs that were written before peers had directories end with `external`.
 *
 * This build writes a sequence of chunks, each encoded and decoded in a step of its own:
 *
 *   first chunk  [the 11 items above without regions, level, [page, …]]
 *   next chunks  [page, …]
 *   page         [name of the section, data]
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { BASE_LEVEL, LATEST_LEVEL } from "../../base/features.ts";
import {
  expectBigint,
  expectBoolean,
  expectCount,
  expectList,
  expectOptional,
  expectString,
  expectTuple,
  malformed,
} from "../../base/wire.ts";
import type { Decoded, Wire } from "../../base/wire.ts";
import { Store } from "../../protocol/gen/metapb.ts";
import { type Catalog, emptyCatalog } from "./catalog.ts";
import { readSafePoints, safePointsTuple } from "../safe-point-codec.ts";
import { message } from "./command-codec.ts";
import type { MemberPeer } from "./peers.ts";
import { REGIONS, SECTIONS } from "./sections.ts";
import { peerTuple, readPeer } from "./peer-codec.ts";

/** Where a chunk starts: an index into `SECTIONS`, and a position in that section. */
export interface ChunkCursor {
  readonly section: number;
  readonly from: Key;
}

export interface Chunk {
  readonly bytes: Uint8Array;
  /** Undefined in the last chunk. */
  readonly next: ChunkCursor | undefined;
}

/** The chunk at `cursor`, or the first one. Each section adds about `maxBytes` at most. */
export function encodeChunk(
  catalog: Catalog,
  cursor: ChunkCursor | undefined,
  maxBytes: number,
  wire: Wire,
): Chunk {
  const pages: unknown[] = [];
  let next: ChunkCursor | undefined;
  for (let i = cursor?.section ?? 0; i < SECTIONS.length && next === undefined; i++) {
    const section = SECTIONS[i]!;
    const page = section.page(catalog, i === cursor?.section ? cursor.from : EMPTY_KEY, maxBytes);
    if (page !== undefined) pages.push([section.name, page.data]);
    if (page?.next !== undefined) next = { section: i, from: page.next };
  }
  const value = cursor === undefined ? [...headTuple(catalog), catalog.level, pages] : pages;
  return { bytes: wire.encode(value), next };
}

/** The whole catalog as one chunk. */
export function encodeCatalog(catalog: Catalog, wire: Wire): Uint8Array {
  const { bytes, next } = encodeChunk(catalog, undefined, Infinity, wire);
  assert(next === undefined, "a chunk without a size limit is the only one");
  return bytes;
}

/** Decodes a first chunk, and keeps nothing of `bytes`. If it names no peers, they are `first`. */
export const decodeCatalog = (
  bytes: Uint8Array,
  wire: Wire,
  first: readonly MemberPeer[],
): Decoded<Catalog> => wire.decodeWith(bytes, (value) => readHead(value, first));

/** Adds the next chunk to `catalog`. */
export const decodeChunk = (catalog: Catalog, bytes: Uint8Array, wire: Wire): Decoded<Catalog> =>
  wire.decodeWith(bytes, (value) => loadPages(catalog, value));

function headTuple(catalog: Catalog): readonly unknown[] {
  return [
    catalog.clusterId,
    catalog.nextId,
    catalog.windowEnd,
    catalog.bootstrapped,
    catalog.maxPeerCount,
    catalog.clusterVersion,
    catalog.stores.map((store) => Store.encode(store)),
    [],
    safePointsTuple(catalog.safePoints),
    catalog.externalTimestamp,
    catalog.peers.map(peerTuple),
  ];
}

function readHead(value: unknown, first: readonly MemberPeer[]): Catalog {
  const length = Array.isArray(value) && [10, 11].includes(value.length) ? value.length : 13;
  const tuple = expectTuple(value, length, "catalog");
  const level = expectCount(tuple[11] ?? BASE_LEVEL, "feature level");
  if (level > LATEST_LEVEL) malformed(`feature level ${level} is not supported by this build`);
  const head: Catalog = {
    ...emptyCatalog(length === 10 ? first : expectList(tuple[10], readPeer, "peers")),
    level,
    clusterId: expectOptional(tuple[0], expectBigint, "cluster id"),
    nextId: expectCount(tuple[1], "next id"),
    windowEnd: expectCount(tuple[2], "window"),
    bootstrapped: expectBoolean(tuple[3], "bootstrapped"),
    maxPeerCount: expectCount(tuple[4], "max peers"),
    clusterVersion: expectString(tuple[5], "cluster version"),
    stores: expectList(tuple[6], (store) => message(Store, store), "stores"),
    safePoints: readSafePoints(tuple[8]),
    externalTimestamp: expectBigint(tuple[9], "external timestamp"),
  };
  return loadPages(REGIONS.load(head, tuple[7]), tuple[12] ?? []);
}

function loadPages(catalog: Catalog, pages: unknown): Catalog {
  let loaded = catalog;
  for (const page of expectList(pages, (item) => expectTuple(item, 2, "page"), "pages")) {
    const name = expectString(page[0], "section");
    const section = SECTIONS.find((known) => known.name === name);
    loaded = section?.load(loaded, page[1]) ?? malformed(`catalog section ${name} is unknown`);
  }
  return loaded;
}
