/**
 * What a store has read, written and sent since its start, by cause
 * (docs/design/simulator.md#cost). The counts are mutable and belong to the process. No decision
 * depends on them.
 */
import type { DiskFill, DiskOperation, DiskRead, DiskReader, FileName } from "./disk.ts";

export const CAUSES = [
  "request",
  "log",
  "flush",
  "compaction",
  "purge",
  "manifest",
  "gc",
  "sampling",
  "snapshot",
  "import",
  "backup",
  "control",
  "placement",
  "recovery",
  "repeat",
] as const;
export type Cause = (typeof CAUSES)[number];

export const MEASURES = [
  "readBytes",
  "reads",
  "writtenBytes",
  "syncs",
  "sentBytes",
  "messages",
] as const;
export type Measure = (typeof MEASURES)[number];

export type IoCount = Record<Measure, number>;
export type IoCounts = Readonly<Record<Cause, IoCount>>;

export const noIo = (): IoCount => ({
  readBytes: 0,
  reads: 0,
  writtenBytes: 0,
  syncs: 0,
  sentBytes: 0,
  messages: 0,
});

export const noIoCounts = (): IoCounts =>
  Object.fromEntries(CAUSES.map((cause) => [cause, noIo()])) as IoCounts;

export function addIo(sum: IoCount, count: Readonly<IoCount>, factor: number = 1): void {
  for (const measure of MEASURES) sum[measure] += factor * count[measure];
}

/** The sum of `added`, less that of `subtracted`. */
export function sumOfIo(added: Iterable<IoCounts>, subtracted: Iterable<IoCounts> = []): IoCounts {
  const sum = noIoCounts();
  for (const counts of added) for (const cause of CAUSES) addIo(sum[cause], counts[cause]);
  for (const counts of subtracted) for (const cause of CAUSES) addIo(sum[cause], counts[cause], -1);
  return sum;
}

export function ioOfAllCauses(counts: IoCounts): IoCount {
  const sum = noIo();
  for (const cause of CAUSES) addIo(sum, counts[cause]);
  return sum;
}

export function countRead(count: IoCount, bytes: number): void {
  count.reads += 1;
  count.readBytes += bytes;
}

export function countWrites(count: IoCount, operations: readonly DiskOperation[]): void {
  for (const operation of operations) {
    if (operation.type === "append") count.writtenBytes += operation.bytes.length;
    else if (operation.type === "sync" || operation.type === "sync_directory") count.syncs += 1;
  }
}

export function countMessage(count: IoCount, bytes: number): void {
  count.messages += 1;
  count.sentBytes += bytes;
}

/** Adds the reads of `disk` to `count`. */
export class CountingReader implements DiskReader {
  readonly isEncrypted: boolean;
  readonly crc32: DiskReader["crc32"];
  readonly xxh32: DiskReader["xxh32"];
  readonly #disk: DiskReader;
  readonly #count: IoCount;

  constructor(disk: DiskReader, count: IoCount) {
    this.isEncrypted = disk.isEncrypted === true;
    this.crc32 = disk.crc32;
    this.xxh32 = disk.xxh32;
    this.#disk = disk;
    this.#count = count;
  }

  read(file: FileName, offset: number, length: number): DiskRead {
    const read = this.#disk.read(file, offset, length);
    countRead(this.#count, read.ok ? read.bytes.length : 0);
    return read;
  }

  readInto(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill {
    const fill = this.#disk.readInto(file, offset, length, into);
    countRead(this.#count, fill.ok ? fill.length : 0);
    return fill;
  }

  list(): readonly FileName[] {
    return this.#disk.list();
  }

  size(file: FileName): number | undefined {
    return this.#disk.size(file);
  }

  free(): number {
    return this.#disk.free();
  }
}
