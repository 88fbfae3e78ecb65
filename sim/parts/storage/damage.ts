/** Damage that the simulated disk never causes, tried on copies of files and records. */
import { readU32 } from "../../../engine/base/big-endian.ts";
import { concatBytes, Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { isEncodedKey, isEncodedKeyAt } from "../../../engine/base/memcomparable.ts";
import { decodeLock, encodeLock } from "../../../engine/mvcc/record/lock.ts";
import { decodeWrite, encodeWrite, isPlainPut } from "../../../engine/mvcc/record/write.ts";
import type { DiskReader } from "../../../engine/storage/disk.ts";
import { fileNumber } from "../../../engine/storage/files.ts";
import { intactBatches } from "../../../engine/storage/log/intact-batches.ts";
import { encodeFrame, encodeHeader, seedOf } from "../../../engine/storage/frame.ts";
import type { Job } from "../../../engine/storage/lsm/types.ts";
import { open } from "../../../engine/storage/open.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { IO_ERROR } from "../../../engine/storage/table/failing-files.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import type { Entry, TableMeta } from "../../../engine/storage/table/types.ts";
import { verifyTable } from "../../../engine/storage/table/verify.ts";
import { runStoreJob } from "../../../engine/store/disk/jobs.ts";
import { below } from "../../base/random.ts";
import { summaryProblem } from "../../checkers/bounds/tables.ts";
import { show } from "../../checkers/protocol/match.ts";
import { readerOf } from "../../disk/reader.ts";
import { framedFiles } from "../../faults/log-rot.ts";
import type { Host } from "./host.ts";
import type { Model } from "./model.ts";

/** Changes a byte, often near an end. Without a limit `end`, it may cut or extend instead. */
export function damaged(model: Model, bytes: Uint8Array, end: number = bytes.length): Uint8Array {
  const [near, anywhere] = [below(model.random, Math.min(end, 60)), below(model.random, end)];
  const at = model.oneOf(near, end - 1 - near, anywhere, anywhere);
  if (end === bytes.length && model.oneIn(4))
    return model.oneOf(bytes.slice(0, at), concatBytes([bytes, bytes.subarray(at)]));
  const others = [0, 0x80, 0xff, bytes[at]! + 1, bytes[at]! - 1, bytes[near]!];
  return bytes.with(at, model.oneOf(...others.filter((byte) => (byte & 0xff) !== bytes[at])));
}

export function withFile(disk: DiskReader, file: string, bytes: Uint8Array): DiskReader {
  const read: DiskReader["read"] = (one, at, length) =>
    one === file ? { ok: true, bytes: bytes.slice(at, at + length) } : disk.read(one, at, length);
  return { ...readerOf(disk, read), size: (one) => (one === file ? bytes.length : disk.size(one)) };
}

/** A decoder accepts only what encodes to the same bytes, unless they spell out a default. */
export function damageRecord(model: Model, key: Key, record: Uint8Array): void {
  const bytes = damaged(model, record);
  const [text, lock, write] = [keyFromBytes(bytes), decodeLock(bytes), decodeWrite(bytes)];
  const again = [lock.ok && encodeLock(lock.lock), write.ok && encodeWrite(write.write)];
  const isSame = again.every((one) => !one || keyFromBytes(one) === text);
  const hasDefault = /[ftcgEl]\0{8}|[rsS]\0/.test(text);
  const holds = isPlainPut(bytes, 0, bytes.length) ? write.ok : isSame || hasDefault;
  model.check("refused damage", holds, () => `a decoder accepts the record ${bytes.join(" ")}`);
  const other = damaged(model, keyToBytes(key));
  const isKey = isEncodedKeyAt(other, 0, other.length) === isEncodedKey(keyFromBytes(other));
  model.check("refused damage", isKey, () => `decoders disagree on the key ${other.join(" ")}`);
}

/** Reads all entries in one way. Undefined if that reports damage. */
export function readAll(
  disk: DiskReader,
  table: TableMeta,
  way: string,
  all: Pair[],
): Pair[] | undefined {
  const [cache, pairs] = [new TableCache(disk, 1 << 20), [] as Pair[]];
  const add = (key: Key, entry?: Entry): number => pairs.push([key, entry && keyFromBytes(entry)]);
  const cursor = cache.cursor(table);
  if (way === "get") for (const [key] of all) add(key, cache.get(table, key));
  else if (way === "ceiling") for (const [key] of all) add(key, cache.ceiling(table, key)?.[1]);
  else cursor[way === "next" ? "seek" : "seekBefore"](Key(""));
  for (; cursor.valid; cursor[way as "next" | "previous"]()) add(cursor.key, cursor.entry);
  if (cache.takeDamage().length > 0) return undefined;
  return way === "previous" ? pairs.reverse() : pairs;
}
type Pair = readonly [Key, unknown];

/** A read is right or reports the damage. If the checksums fit, reads agree with verification. */
export function damageTable({ model, disk }: Host, table: TableMeta): void {
  const [file, isSealed] = [tableFile(table.number), !model.oneIn(4)];
  const read = disk.read(file, 0, table.size);
  if (!read.ok) return model.fail("tables", `${file} is ${read.reason}`);
  const copy = withFile(disk, file, damaged(model, read.bytes));
  const reader: DiskReader = isSealed ? { ...copy, xxh32: (all, _, at) => readU32(all, at) } : copy;
  const isReported = verifyTable(reader, { ...table, crc32: 0 }).length > 0;
  model.check("refused damage", isSealed || isReported, () => "a changed table is verified");
  const right = readAll(isSealed && !isReported ? reader : disk, table, "next", []) ?? [];
  for (const way of ["next", "previous", "get", "ceiling"]) {
    const pairs = readAll(reader, table, way, right);
    const isRight = pairs?.length === table.entries && pairs.join() === right.join();
    const ascends = pairs?.every(([key], i) => i === 0 || key > pairs[i - 1]![0]);
    const holds = isRight || (isReported && (!pairs || (isSealed && ascends!)));
    model.check("refused damage", holds, () => `"${way}" misreads a changed ${file}`);
  }
}

/** Recovery refuses a changed byte, field or frame that a later frame shows to be no torn write. */
export function damageFrames(host: Host): void {
  const { model, disk, state } = host;
  const files = framedFiles(disk).filter(({ file }) => !isBeforeGap(disk, file));
  if (state.tree.manifest === undefined || files.length === 0) return;
  const { file, bytes, header, frames } = model.oneOf(...files.slice(-2), model.oneOf(...files));
  const [at, { identity }] = [below(model.random, frames.length - 1), header];
  const fields: object[] = [{ number: 0 }, { sequence: header.sequence + 1 }, { level: 99 }];
  fields.push({ identity: { ...identity, cluster: 2n } }, { identity: { ...identity, store: 2 } });
  if (header.kind === "log" && file !== files[0]!.file) fields.push({ chain: ~header.chain >>> 0 });
  const [frame, part] = [frames[at]!, model.oneOf("byte", "field", "frame")];
  const other = model.oneOf([], [frame, frame], [{ ...frame, payload: bytes }]);
  const field = part === "field" ? model.oneOf(...fields) : {};
  let wrong = encodeHeader({ ...header, ...field });
  for (const { sequence, payload } of part === "frame" ? frames.toSpliced(at, 1, ...other) : frames)
    wrong = concatBytes([wrong, encodeFrame(seedOf(wrong), sequence, wrong.length, payload)]);
  if (part === "byte") wrong = damaged(model, bytes, frame.end);
  const isRefused = !open(withFile(disk, file, wrong), state.config, state.wire).ok;
  model.check("refused damage", isRefused, () => `recovery accepts ${file} with a changed ${part}`);
  const isInvalid = part === "frame" ? other.length > 0 : fields.indexOf(field) >= 2;
  if (header.kind === "log" && (isInvalid || part === "byte"))
    findBatches(host, withFile(disk, file, wrong), isInvalid);
  if (part !== "frame") return;
  const failing: DiskReader["read"] = (one, ...rest) =>
    one === file ? { ok: false, reason: "io_error" } : disk.read(one, ...rest);
  const { ok } = open(readerOf(disk, failing), state.config, state.wire);
  model.check("refused damage", !ok, () => `recovery accepts that ${file} is unreadable`);
}

/** Recovery ignores such a segment: it is obsolete, and only its removal was lost. */
function isBeforeGap(disk: DiskReader, file: string): boolean {
  const number = fileNumber("log", file) ?? Infinity;
  const later = disk.list().filter((one) => (fileNumber("log", one) ?? 0) > number);
  return later.some((one) => fileNumber("log", one)! > number + later.length);
}

/** An export finds the intact batches of a log, unless its end is unknown or it is not one log. */
function findBatches({ model, disk, state }: Host, changed: DiskReader, isInvalid: boolean): void {
  const numbers = disk.list().flatMap((file) => fileNumber("log", file) ?? []);
  const logs = framedFiles(disk).filter(({ header }) => header.kind === "log");
  if (logs.length <= numbers.at(-1)! - numbers[0]!) return;
  const { file, bytes, header, frames } = logs.at(-1)!;
  const all = logs.flatMap((log) => log.frames).length;
  const expect = (what: string, reader: DiskReader, least?: number): void => {
    const log = intactBatches(reader, numbers, header.identity, state.wire);
    // The export warns of a torn end, and exits with status 1.
    const holds = least ? (log?.batches.length ?? 0) >= least : !log || (log.isTorn && !!what);
    model.check("refused damage", holds, () => `an export misreads a damaged log ${what}`);
  };
  expect("", changed, isInvalid ? undefined : all - 1);
  expect("that ends with zeros", withFile(disk, file, new Uint8Array(bytes.length)));
  const failing: DiskReader["read"] = (one, at, length) =>
    one === file && at + length >= frames.at(-1)!.end ? IO_ERROR : disk.read(one, at, length);
  expect("whose end is unreadable", readerOf(disk, failing));
  const cut = withFile(disk, logs[0]!.file, bytes.slice(0, 9));
  if (logs.length > 1) expect("with a truncated segment", cut, all - logs[0]!.frames.length);
}

/** If a read fails or has a changed byte, a job fails or writes the same. A purge may keep more. */
export function damageJob({ model, disk }: Host, job: Job): void {
  if (job.type === "flush" || (job.type === "compaction" && job.purge)) return;
  let [reads, bad] = [0, -1];
  const reader = readerOf(disk, (file, at, length) => {
    const read = disk.read(file, at, length);
    if (reads++ !== bad || !read.ok) return read;
    if (length === 0 || model.oneIn(2)) return { ok: false, reason: "io_error" };
    return { ok: true, bytes: damaged(model, read.bytes).slice(0, length) };
  });
  const run = (): string | undefined => {
    for (let slices = runStoreJob(job, reader), written = ""; ;) {
      const { done, value } = slices.next();
      if (done) return value.ok ? written + value.result.tables.map(show).join() : undefined;
      for (const one of value) if ("bytes" in one) written += keyFromBytes(one.bytes);
    }
  };
  const right = run();
  bad = reads + below(model.random, reads || 1);
  model.check("refused damage", (run() ?? right) === right, () => `a ${job.type} uses a bad read`);
}

export function checkSummary({ model, disk }: Host, table: TableMeta): void {
  const problem = summaryProblem(disk, table);
  model.check("tables", problem === undefined, () => `the store ${problem}`);
}
