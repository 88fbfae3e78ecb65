/**
 * `catalog-<number>` holds the chunks of a large catalog as frames (`storage/frame.ts`), with the
 * file's number as checksum seed. Once it is durable, the manifest or the log stores the reference
 * `[number, size]` in place of the catalog.
 */
import { expectCount, expectTuple } from "../base/wire.ts";
import type { Wire } from "../base/wire.ts";
import { corrupt, type Damage, readExactly } from "../storage/damage.ts";
import type { DiskReader, FileName } from "../storage/disk.ts";
import { readFrame } from "../storage/frame.ts";
import { decodeCatalog, decodeChunk } from "./catalog/catalog-codec.ts";
import type { Catalog } from "./catalog/catalog.ts";
import type { MemberPeer } from "./catalog/peers.ts";
import type { PartialFile, Snapshots } from "./snapshot-state.ts";

export type LoadedCatalog = { readonly ok: true; readonly catalog: Catalog } | Damage;

export const catalogFile = (number: number): FileName =>
  `catalog-${String(number).padStart(16, "0")}`;

const FILE_NAME = /^catalog-(\d{16})$/;

export const isCatalogFile = (file: FileName): boolean => FILE_NAME.test(file);

export const encodeReference = ({ number, size }: PartialFile, wire: Wire): Uint8Array =>
  wire.encode([number, size]);

/** Reads the catalog that `stored`, found in `source`, holds or refers to. */
export function loadCatalog(
  reader: DiskReader,
  source: FileName,
  stored: Uint8Array,
  wire: Wire,
  first: readonly MemberPeer[],
): LoadedCatalog {
  const loaded = loadCatalogFile(reader, stored, wire);
  if (loaded !== undefined) return loaded;
  const decoded = decodeCatalog(stored, wire, first);
  return decoded.ok ? { ok: true, catalog: decoded.value } : corrupt(source, 0, decoded.reason);
}

/** Undefined if `stored` does not refer to a file. */
export function loadCatalogFile(
  reader: DiskReader,
  stored: Uint8Array,
  wire: Wire,
): LoadedCatalog | undefined {
  const reference = wire.decodeWith(stored, (value) => {
    const [number, size] = expectTuple(value, 2, "reference");
    return { number: expectCount(number, "file number"), size: expectCount(size, "file size") };
  });
  return reference.ok
    ? readFile(reader, reference.value.number, reference.value.size, wire)
    : undefined;
}

function readFile(reader: DiskReader, number: number, size: number, wire: Wire): LoadedCatalog {
  const file = catalogFile(number);
  const read = readExactly(reader, file, 0, size);
  if (!read.ok) return read;
  let catalog: Catalog | undefined;
  let offset = 0;
  do {
    const frame = readFrame(number, read.bytes, offset);
    if (frame.type !== "frame") return corrupt(file, offset, "a chunk of the catalog is damaged");
    const decoded =
      catalog === undefined
        ? decodeCatalog(frame.payload, wire, [])
        : decodeChunk(catalog, frame.payload, wire);
    if (!decoded.ok) return corrupt(file, offset, decoded.reason);
    catalog = decoded.value;
    offset = frame.end;
  } while (offset < size);
  return { ok: true, catalog };
}

/** Every file found at a start, complete or not, is obsolete after the next checkpoint. */
export function recoverSnapshots(reader: DiskReader, index: number): Snapshots {
  const numbers = reader
    .list()
    .flatMap((file) => FILE_NAME.exec(file)?.[1] ?? [])
    .map(Number);
  return {
    checkpoint: undefined,
    outgoing: [],
    incoming: undefined,
    files: numbers.map((number) => ({ number, index })),
    nextNumber: Math.max(0, ...numbers) + 1,
  };
}
