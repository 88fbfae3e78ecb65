/** Files that are missing or malformed, and each single read that can go wrong. */
import { writeU32 } from "../../../engine/base/big-endian.ts";
import { crc32 } from "../../../engine/base/checksum.ts";
import type { DiskReader } from "../../../engine/storage/disk.ts";
import { DICTIONARY, readDictionary } from "../../../engine/storage/encryption/dictionary.ts";
import { HEADER_BYTES } from "../../../engine/storage/frame.ts";
import { decodeBatch } from "../../../engine/storage/log/record.ts";
import { withChecksum } from "../../../engine/storage/lsm/jobs/checksum.ts";
import { decodeEdit } from "../../../engine/storage/lsm/manifest/edit.ts";
import { estimateSizes } from "../../../engine/storage/lsm/size-estimates.ts";
import { open } from "../../../engine/storage/open.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { ReadAhead } from "../../../engine/storage/table/stream.ts";
import type { TableMeta } from "../../../engine/storage/table/types.ts";
import { verifyTable } from "../../../engine/storage/table/verify.ts";
import { below, sample } from "../../base/random.ts";
import { variantsOf } from "../../checkers/variants/values.ts";
import { EncryptedDisk } from "../../disk/encrypted-disk.ts";
import { readerOf } from "../../disk/reader.ts";
import { framedFiles } from "../../faults/log-rot.ts";
import { damaged, readAll, withFile } from "./damage.ts";
import type { Host } from "./host.ts";

/** This many reads of each reader go wrong, one at a time. */
const BAD_READS = 3;
const MALFORMED_FRAMES = 10;

/** If one read fails, is short or has a changed byte, a reader reports that or is right. */
export function failReads({ model, disk, state }: Host, table: TableMeta): void {
  const all = readAll(disk, table, "next", []) ?? [];
  const way = model.oneOf("next", "previous", "get", "ceiling");
  /** Each returns false or undefined to report damage. */
  const readers: Record<string, (reader: DiskReader) => string | number | boolean | undefined> = {
    [way]: (reader) => readAll(reader, table, way, all)?.join(),
    verification: (reader) => verifyTable(reader, table).length === 0,
    checksum(reader) {
      for (const slices = withChecksum({ ...table, crc32: 0 }, reader, new ReadAhead()); ;) {
        const { done, value } = slices.next();
        if (done) return "crc32" in value && value.crc32;
      }
    },
    estimate(reader) {
      const cache = new TableCache(reader, 1 << 20);
      const range = { start: table.smallest, end: table.largest };
      const sizes = estimateSizes(stackOf(state), cache, range, 100);
      return cache.takeDamage().length === 0 && sizes.map(({ bytes }) => bytes).join();
    },
  };
  for (const [name, run] of Object.entries(readers)) {
    let [reads, bad] = [0, -1];
    const reader = readerOf(disk, (file, at, length) => {
      const read = disk.read(file, at, length);
      if (reads++ !== bad || !read.ok) return read;
      if (read.bytes.length === 0 || model.oneIn(3)) return { ok: false, reason: "io_error" };
      return { ok: true, bytes: damaged(model, read.bytes).slice(0, length) };
    });
    const right = run(reader);
    for (bad of sample(model.random, [...Array(reads).keys()], BAD_READS)) {
      reads = 0;
      const holds = [false, undefined, right].includes(run(reader));
      model.check("refused damage", holds, () => `"${name}" uses a bad read of a table`);
    }
  }
}

/** Recovery refuses a directory that lacks something which no crash can lose. */
export function loseFiles({ model, disk, state: { config, wire } }: Host): void {
  const whole = open(disk, config, wire);
  const named = (kind: string): string[] => disk.list().filter((file) => file.startsWith(kind));
  const manifest = framedFiles(disk).find(({ header }) => header.kind === "manifest");
  if (!whole.ok || manifest === undefined) return;
  const without = (...lost: string[]): DiskReader => ({
    ...readerOf(disk, disk.read.bind(disk)),
    list: () => disk.list().filter((file) => !lost.includes(file)),
  });
  const refuses = (what: string, reader: DiskReader): void =>
    model.check("refused damage", !open(reader, config, wire).ok, () => `recovery accepts ${what}`);
  const { segments, oldest } = whole.state.log;
  const needed = segments.slice(0, -1).filter(({ number }) => number >= oldest);
  if (needed.length > 0) refuses("a missing segment", without(model.oneOf(...needed).file));
  refuses("a missing log", without(...named("log")));
  const { file, bytes, frames } = manifest;
  const end = model.oneOf(HEADER_BYTES, below(model.random, frames[0]!.end));
  refuses("a manifest without its first edit", withFile(disk, file, bytes.slice(0, end)));
  const short = withFile(disk, file, bytes.slice(0, -1));
  refuses("a short read of the manifest", { ...short, size: (one) => disk.size(one) });
  const opened = open(without(...named("manifest")), config, wire);
  const hasGap =
    opened.ok && opened.recovered.groups.some((one) => one.truncated.index > 0 && !one.restored);
  model.check("refused damage", !hasGap, () => "recovery accepts a truncated log without data");
}

/** A batch or an edit is refused if an item is replaced by a map, which no format has. */
export function malformFrame({ model, disk, state: { wire } }: Host): void {
  for (const { file, header, frames } of framedFiles(disk).slice(-2)) {
    const decoded = wire.decode(model.oneOf(...frames).payload);
    const decode = header.kind === "log" ? decodeBatch : decodeEdit;
    const variants = decoded.ok ? variantsOf(decoded.value, () => [{}]) : [];
    for (const [path, value] of sample(model.random, variants, MALFORMED_FRAMES)) {
      const { ok } = decode(wire.encode(value), wire);
      model.check("refused damage", !ok, () => `a frame of ${file} may have a map at ${path}`);
    }
  }
}

/** A dictionary that is unreadable or changed gives no keys, even if its checksum fits. */
export function damageDictionary({ model, disk }: Host): void {
  if (!(disk instanceof EncryptedDisk)) return;
  const { stored } = disk;
  const read = stored.read(DICTIONARY, 0, stored.size(DICTIONARY) ?? 0);
  if (!read.ok) return;
  const bytes = damaged(model, read.bytes, read.bytes.length - 4);
  const unreadable = readerOf(stored, () => ({ ok: false, reason: "io_error" }));
  const copies = [bytes, new Uint8Array(below(model.random, 8))];
  for (const reader of [unreadable, ...copies.map((one) => withFile(stored, DICTIONARY, one))]) {
    const isRefused = typeof readDictionary(reader) === "string" && !disk.opensKeysOf(reader);
    model.check("refused damage", isRefused, () => `damage of ${DICTIONARY} is not reported`);
  }
  writeU32(crc32(bytes, 0, bytes.length - 4), bytes, bytes.length - 4);
  const opens = disk.opensKeysOf(withFile(stored, DICTIONARY, bytes));
  model.check("refused damage", !opens, () => `a changed ${DICTIONARY} is unsealed`);
}
