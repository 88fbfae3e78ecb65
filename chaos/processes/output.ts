/** Collects what a command prints. */
import * as fs from "node:fs";
import { printableLines } from "../../runtime/printable.ts";
import { awakeMs } from "../clock.ts";
import { outputPath } from "./leftovers.ts";

/** Of a longer output, only the start and the end are kept. */
const MAX_FILE_BYTES = 64 << 20;
const KEPT_BYTES = 8 << 20;
const GAP = Buffer.from("\n[rutile chaos has left out a part of this output, as it is too long]\n");
const LAST_BYTES = 8 << 10;
const LAST_LINES = 30;

/** The end of an output, as text that is safe to print. */
export function lastLines(output: Buffer | undefined): readonly string[] {
  const text = printableLines(output?.subarray(-LAST_BYTES).toString() ?? "").trimEnd();
  return text === "" ? [] : text.split("\n").slice(-LAST_LINES);
}

/** The file has no name. `killHeirs` finds the processes that have it open. */
export class OutputFile {
  readonly fd: number;
  /** When the command last printed. */
  lastMs: number = -Infinity;
  /** Set once the file has been emptied: the output's start, and its end until then. */
  #kept: { readonly start: Buffer; readonly end: Buffer } | undefined;

  constructor(directory: string) {
    const path = outputPath(directory);
    this.fd = fs.openSync(path, "a+");
    fs.unlinkSync(path);
  }

  append(bytes: Buffer): void {
    this.lastMs = awakeMs();
    try {
      fs.appendFileSync(this.fd, bytes);
    } catch {
      // The disk is full, which `Cluster.verifyFitness` reports.
    }
  }

  content(): Buffer {
    const { size } = fs.fstatSync(this.fd);
    const earlier = this.#kept === undefined ? [] : [this.#kept.start, GAP, this.#kept.end];
    return Buffer.concat([...earlier, this.#read(0, size)]);
  }

  /** Empties the file if it has grown too large. */
  limit(): void {
    const { size } = fs.fstatSync(this.fd);
    if (size < MAX_FILE_BYTES) return;
    const start = this.#kept?.start ?? this.#read(0, KEPT_BYTES);
    this.#kept = { start, end: this.#read(size - KEPT_BYTES, KEPT_BYTES) };
    fs.ftruncateSync(this.fd);
  }

  close(): void {
    fs.closeSync(this.fd);
  }

  #read(position: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    return bytes.subarray(0, fs.readSync(this.fd, bytes, 0, length, position));
  }
}
