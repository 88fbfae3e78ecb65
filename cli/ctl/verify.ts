/**
 * Checks every checksum and every reference in the directory of a stopped store or placement
 * member: each frame of the log and of the other framed files, each table, and, by opening it all
 * as a starting process would, that they belong together. Nothing is changed.
 */
import { createWire } from "../../engine/base/wire.ts";
import type { Key } from "../../engine/base/bytes.ts";
import type { RegionId } from "../../engine/base/ids.ts";
import type { DiskReader, FileName } from "../../engine/storage/disk.ts";
import { fileNumber, finalName } from "../../engine/storage/files.ts";
import type { FileHeader } from "../../engine/storage/frame.ts";
import { DEFAULT_LSM } from "../../engine/storage/lsm/config.ts";
import { replayManifest } from "../../engine/storage/lsm/manifest/manifest.ts";
import { allTables, rangesMeet } from "../../engine/storage/lsm/version.ts";
import { open } from "../../engine/storage/open.ts";
import { tableFile, tableNumber } from "../../engine/storage/table/file.ts";
import type { TableDamage, TableMeta } from "../../engine/storage/table/types.ts";
import { verifyTable } from "../../engine/storage/table/verify.ts";
import type { ColumnFamily, Identity, Recovered } from "../../engine/storage/types.ts";
import { GROUP } from "../../engine/placement/state.ts";
import { isCatalogFile } from "../../engine/placement/snapshot-file.ts";
import { catalogDamage } from "./catalog.ts";
import { framesOf } from "./frames.ts";
import { tableByItself } from "./table-file.ts";
import { keyRangeOf } from "../../engine/base/range-set.ts";
import { decodeMeta } from "../../engine/region/meta.ts";
import type { ApplyState } from "../../engine/storage/lsm/types.ts";
import { readExactly } from "../../engine/storage/damage.ts";

/** A place that is not as it was written, or not what another place says it is. */
export interface Finding {
  readonly file: FileName;
  readonly offset: number;
  readonly reason: "corrupt" | "unreadable";
  readonly detail: string;
  /** What cannot be known because of it; an empty end is no bound. */
  readonly keys?: { readonly cf: ColumnFamily; readonly start: Key; readonly end: Key };
}

export interface Report {
  /** Undefined where no file says whose it is. */
  readonly identity: Identity | undefined;
  /** The files are a placement member's. Its identity has a number of its own for the cluster. */
  readonly isMember: boolean;
  readonly logs: number;
  readonly tables: number;
  readonly bytes: number;
  readonly findings: readonly Finding[];
  /** Regions whose data was found damaged before, and that wait for a snapshot. */
  readonly quarantined: readonly RegionId[];
  /** Tables that nothing readable describes: each was only compared with what it says of itself. */
  readonly undescribed: readonly FileName[];
  /** Files that are not needed: removed when the store is started next. */
  readonly leftovers: readonly FileName[];
}

/** How far it is, in bytes. */
export interface Progress {
  readonly file: FileName;
  readonly done: number;
  readonly total: number;
}

type Kind = FileHeader["kind"];
const KINDS: readonly Kind[] = ["log", "manifest"];

const kindOf = (file: FileName): Kind | undefined =>
  KINDS.find((kind) => fileNumber(kind, file) !== undefined);

/** Whether the file is one of a store's or a member's, whole or not. */
export const isOurs = (file: FileName): boolean =>
  isCatalogFile(file) ||
  tableNumber(file) !== undefined ||
  kindOf(finalName(file) ?? file) !== undefined;

/** Yields before each file that is read. */
export function* verify(reader: DiskReader): Generator<Progress, Report> {
  const files = reader.list().filter(isOurs);
  const sizes = new Map(files.map((file) => [file, Math.max(reader.size(file) ?? 0, 0)]));
  const total = [...sizes.values()].reduce((sum, size) => sum + size, 0);
  let done = 0;
  const progress = (file: FileName): Progress => {
    const before = done;
    done += sizes.get(file) ?? 0;
    return { file, done: before, total };
  };
  const findings: Finding[] = [];
  const opened = open(reader, UNUSED, createWire());
  for (const file of files.filter(isCatalogFile)) yield progress(file);
  const damage = opened.ok ? catalogDamage(reader, opened.recovered) : opened;
  if (damage !== undefined) {
    const { file, offset, reason, detail } = damage;
    findings.push({ file, offset, reason, detail });
  }
  const logs = files.filter((file) => kindOf(file) === "log");
  const manifests = files.filter((file) => kindOf(file) === "manifest");
  for (const file of files) {
    const kind = kindOf(file);
    if (kind === undefined) continue;
    yield progress(file);
    // What a crash may have left at their ends is opening's to judge.
    const mayBeTorn = file === logs.at(-1) || file === manifests.at(-1);
    findings.push(...framedFindings(reader, file, kind, mayBeTorn, findings));
  }
  const leftovers = opened.ok ? unneeded(opened) : [];
  const numbers = files.flatMap((file) => tableNumber(file) ?? []);
  const named = opened.ok ? tablesOf(opened.recovered) : tablesByManifest(reader, manifests.at(-1));
  const undescribed: FileName[] = [];
  for (const number of new Set([...named.keys(), ...numbers])) {
    const file = tableFile(number);
    if (leftovers.includes(file)) continue;
    const meta = named.get(number);
    if (meta === undefined) undescribed.push(file);
    yield progress(file);
    findings.push(...tableFindings(reader, number, meta));
  }
  return {
    identity: opened.ok ? opened.recovered.identity : undefined,
    // A store keeps its directory mark in a tombstone of the same group.
    isMember:
      opened.ok &&
      opened.recovered.groups.some(
        ({ region, tombstone }) => region === GROUP && tombstone === undefined,
      ),
    logs: logs.length,
    tables: numbers.length,
    bytes: total,
    findings,
    quarantined: opened.ok ? quarantinedRegions(opened) : [],
    undescribed,
    leftovers,
  };
}

/** The regions that may be incomplete, or have damage in a table that is recorded as unreadable. */
function quarantinedRegions({ recovered, state }: Opened): readonly RegionId[] {
  const damage = recovered.damage.filter(({ table }) => state.tree.unreadable.includes(table));
  const isDamaged = ({ meta }: ApplyState): boolean => {
    const replica = decodeMeta(meta, state.wire);
    return (
      replica.type === "replica" &&
      damage.some((one) => rangesMeet(one, keyRangeOf(replica.region)))
    );
  };
  const unreadable = damage.length === 0 ? [] : recovered.applyStates.filter(isDamaged);
  return [...new Set([...recovered.quarantined, ...unreadable.map(({ region }) => region)])];
}

/** What a starting process removes, in its repairs and from the front of its log. */
function unneeded({ effects, state }: Opened): readonly FileName[] {
  const { segments, oldest } = state.log;
  const removed = effects
    .flatMap((effect) => (effect.type === "write" ? effect.operations : []))
    .flatMap((operation) => (operation.type === "remove" ? [operation.file] : []));
  return [...removed, ...segments.flatMap(({ file, number }) => (number < oldest ? [file] : []))];
}

type Named = ReadonlyMap<number, TableMeta>;
type Opened = Extract<ReturnType<typeof open>, { readonly ok: true }>;

/** The tables that a starting process needs. */
function tablesOf({ stack, groups }: Recovered): Named {
  const tables = [...allTables(stack.version)].map(({ table }) => table);
  for (const { restored } of groups) tables.push(...(restored?.tables ?? []));
  return new Map(tables.map((table) => [table.number, table]));
}

/** What the manifest alone names, as far as it can be read. */
function tablesByManifest(reader: DiskReader, file: FileName | undefined): Named {
  const number = file === undefined ? undefined : fileNumber("manifest", file);
  if (number === undefined) return new Map();
  const read = replayManifest(reader, number, createWire());
  if (!read.ok) return new Map();
  const tables = [...allTables(read.facts.version)];
  return new Map(tables.map(({ table }) => [table.number, table]));
}

/** Damage of a table, by what it says of itself where nothing else describes it. */
function tableFindings(
  reader: DiskReader,
  number: number,
  known: TableMeta | undefined,
): readonly Finding[] {
  const meta = known ?? tableByItself(reader, number);
  if ("ok" in meta) {
    if (!meta.ok) return [{ ...meta.flaw, file: tableFile(number) }];
    return verifyTable(reader, meta.value).map(tableFinding);
  }
  return verifyTable(reader, meta).map(tableFinding);
}

const tableFinding = ({ file, offset, reason, detail, cf, start, end }: TableDamage): Finding => ({
  file,
  offset,
  reason,
  detail,
  keys: { cf, start, end },
});

/** Damage in a framed file that is not in `known`. */
function framedFindings(
  reader: DiskReader,
  file: FileName,
  kind: Kind,
  mayBeTorn: boolean,
  known: readonly Finding[],
): Finding[] {
  const read = readExactly(reader, file, 0, reader.size(file) ?? 0);
  if (!read.ok) {
    const { detail } = read;
    return isKnown(known, file, 0) ? [] : [{ file, offset: 0, reason: "unreadable", detail }];
  }
  const findings: Finding[] = [];
  for (const item of framesOf(kind, read.bytes)) {
    if (item.type !== "damage" || (item.isTail && mayBeTorn)) continue;
    const { offset, detail } = item;
    if (!isKnown(known, file, offset)) findings.push({ file, offset, reason: "corrupt", detail });
  }
  return findings;
}

const isKnown = (known: readonly Finding[], file: FileName, offset: number): boolean =>
  known.some((finding) => finding.file === file && finding.offset === offset);

/** Opening for reading asks for no sizes. */
const UNUSED = { segmentBytes: 1 << 20, sliceBytes: 1 << 20, lsm: DEFAULT_LSM };
