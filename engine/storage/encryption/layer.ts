/**
 * Encryption below the disk port: translates a node's operations into those on the real files, and
 * decrypts what it reads. Files are encrypted in counter mode, each under a random IV.
 *
 * No part of a key stream may encrypt two contents. After a crash it is unknown how much of a
 * file's stream has reached the medium, so only the layer that created a file appends to it. For
 * the same reason a log segment's preallocated zeros are stored as zeros.
 */
import type { Crc32 } from "../../base/checksum.ts";
import type { Xxh32 } from "../../base/xxhash.ts";
import { assert, unreachable } from "../../base/assert.ts";
import { readSafeU64, readU32 } from "../../base/big-endian.ts";
import {
  type DiskFill,
  type DiskOperation,
  type DiskRead,
  type DiskReader,
  type FileName,
  type ReadFailure,
  UNKNOWN_SIZE,
} from "../disk.ts";
import { fileNumber } from "../files.ts";
import { isMarkerFile } from "../marker.ts";
import { decodeHeader, FRAME_BYTES, HEADER_BYTES } from "../frame.ts";
import { type Cipher, IV_BYTES } from "./cipher.ts";
import { type DataKey, isDictionaryFile } from "./dictionary.ts";
import {
  ENCRYPTION_HEADER_BYTES,
  encodeEncryptionHeader,
  isDataFile,
  readEncryptionHeader,
} from "./header.ts";
import type { KeyRing } from "./keys.ts";

interface Stream {
  readonly key: DataKey;
  readonly iv: Uint8Array;
}

/** Where a file's content begins, and how what is read from there is decrypted. */
export interface Layout {
  readonly start: number;
  readonly decrypt: (offset: number, bytes: Uint8Array) => Uint8Array;
}

type Append = Extract<DiskOperation, { readonly type: "append" }>;

export const PLAIN_LAYOUT: Layout = { start: 0, decrypt: (_, bytes) => bytes };

/** Mutable, and owned by one thread. Other threads have layers of their own. */
export class EncryptionLayer implements DiskReader {
  readonly isEncrypted = true;
  /** Replaced when a new data key is durable. */
  ring: KeyRing;
  readonly #disk: DiskReader;
  readonly #cipher: Cipher;
  readonly #layouts: Map<FileName, Layout> = new Map();
  /** The files that this layer has created. */
  readonly #streams: Map<FileName, Stream | "plain"> = new Map();
  /** The files of `#streams` that were to be removed or renamed, and may still exist. */
  readonly #leaving: Set<FileName> = new Set();

  constructor(disk: DiskReader, ring: KeyRing, cipher: Cipher) {
    this.#disk = disk;
    this.ring = ring;
    this.#cipher = cipher;
  }

  get crc32(): Crc32 | undefined {
    return this.#disk.crc32;
  }

  get xxh32(): Xxh32 | undefined {
    return this.#disk.xxh32;
  }

  list(): readonly FileName[] {
    return this.#disk.list().filter((file) => !isDictionaryFile(file));
  }

  size(file: FileName): number | undefined {
    const size = this.#disk.size(file);
    if (size === undefined || size === UNKNOWN_SIZE) return size;
    // A wrong read of its header makes a file seem plain. A store asks before it repeats a read.
    if (this.#layouts.get(file) === PLAIN_LAYOUT && !this.#streams.has(file))
      this.#layouts.delete(file);
    const layout = this.layoutOf(file);
    return Math.max(
      0,
      size - (typeof layout === "string" ? ENCRYPTION_HEADER_BYTES : layout.start),
    );
  }

  read(file: FileName, offset: number, length: number): DiskRead {
    const layout = this.layoutOf(file);
    if (typeof layout === "string") return { ok: false, reason: layout };
    const read = this.#disk.read(file, layout.start + offset, length);
    if (!read.ok || layout === PLAIN_LAYOUT) return read;
    const bytes = layout.decrypt(offset, read.bytes);
    if (offset === 0 && isSegment(file)) bytes.fill(0, writtenEnd(read.bytes, bytes));
    return { ok: true, bytes };
  }

  readInto(file: FileName, offset: number, length: number, into: Uint8Array): DiskFill {
    const layout = this.layoutOf(file);
    if (typeof layout === "string") return { ok: false, reason: layout };
    const fill = this.#disk.readInto(file, layout.start + offset, length, into);
    if (fill.ok && layout !== PLAIN_LAYOUT)
      into.set(layout.decrypt(offset, into.subarray(0, fill.length)));
    return fill;
  }

  free(): number {
    return this.#disk.free();
  }

  /** Reads the file's header the first time. */
  layoutOf(file: FileName): Layout | ReadFailure {
    const known = this.#layouts.get(file);
    if (known !== undefined) return known;
    const header = readEncryptionHeader(this.#disk, file);
    if (header === "short") return PLAIN_LAYOUT;
    if (header === "plain") return this.#remember(file, header);
    if (typeof header === "string") return header;
    // Startup checked all headers, so a file with an unknown key came from another directory.
    const key = this.ring.keys.find(({ id }) => id === header.keyId);
    return key === undefined ? "io_error" : this.#remember(file, { key, iv: header.iv });
  }

  /**
   * The operations on the real files. Call it just before they are performed: an earlier write that
   * failed halfway decides where in its key stream a file continues.
   */
  translate(operations: readonly DiskOperation[]): readonly DiskOperation[] {
    const real: DiskOperation[] = [];
    const sizes = new Map<FileName, number>();
    if (operations.some(({ type }) => type === "remove" || type === "rename")) this.#dropGone();
    for (const operation of operations) {
      switch (operation.type) {
        case "create":
          if (!isMarkerFile(operation.file)) this.#create(operation.file);
          sizes.set(operation.file, 0);
          real.push(operation);
          break;
        case "append":
          if (operation.isRewrite === true) real.push(this.#rewrite(operation));
          else this.#append(operation, sizes, real);
          break;
        case "truncate": {
          const layout = this.layoutOf(operation.file);
          const start = typeof layout === "string" ? ENCRYPTION_HEADER_BYTES : layout.start;
          sizes.set(operation.file, start + operation.size);
          real.push({ ...operation, size: start + operation.size });
          break;
        }
        case "rename": {
          const stream = this.#streams.get(operation.file);
          this.#forget(operation.file);
          this.#layouts.delete(operation.to);
          this.#streams.delete(operation.to);
          if (stream !== undefined) this.#own(operation.to, stream);
          real.push(operation);
          break;
        }
        case "remove":
          this.#forget(operation.file);
          real.push(operation);
          break;
        case "sync":
        case "sync_directory":
          real.push(operation);
          break;
        default:
          unreachable(operation);
      }
    }
    return real;
  }

  #create(file: FileName): void {
    assert(isDataFile(file), () => `a start keeps the data key of ${file}`);
    const key = this.ring.current;
    this.#own(file, key === undefined ? "plain" : { key, iv: this.#cipher.random(IV_BYTES) });
  }

  /** The first append to a file also writes its header. */
  #append(operation: Append, sizes: Map<FileName, number>, real: DiskOperation[]): void {
    const { file, at } = operation;
    const stream = this.#streams.get(file);
    let size = sizes.get(file) ?? this.#disk.size(file);
    // Without a file the append fails, and writes nothing.
    if (stream === "plain" || size === undefined) return void real.push(operation);
    assert(stream !== undefined, () => `${file} was created by the layer that appends to it`);
    assert(
      size !== UNKNOWN_SIZE,
      () => `the size of ${file} is readable, to continue its key stream`,
    );
    if (size < ENCRYPTION_HEADER_BYTES) {
      const header = encodeEncryptionHeader({ keyId: stream.key.id, iv: stream.iv });
      real.push({ type: "append", file, bytes: header.subarray(size) });
      // Recovery discards a last segment with a torn header only if it is short.
      if (isSegment(file)) real.push({ type: "sync", file });
      size = ENCRYPTION_HEADER_BYTES;
    }
    const offset = at ?? size - ENCRYPTION_HEADER_BYTES;
    const isPadding = at !== undefined && isZeros(operation.bytes);
    const bytes = isPadding
      ? operation.bytes
      : this.#cipher.xor(stream.key, stream.iv, offset, operation.bytes);
    const start = ENCRYPTION_HEADER_BYTES + offset;
    real.push(at === undefined ? { ...operation, bytes } : { ...operation, bytes, at: start });
    sizes.set(file, Math.max(size, start + bytes.length));
  }

  /** The same content under the same key stream is the same ciphertext, which reveals nothing. */
  #rewrite(operation: Append): Append {
    const { file, at = 0, bytes } = operation;
    const layout = this.layoutOf(file);
    assert(typeof layout !== "string", () => `${file} was read before it is written again`);
    return { ...operation, at: layout.start + at, bytes: layout.decrypt(at, bytes) };
  }

  #own(file: FileName, stream: Stream | "plain"): void {
    this.#streams.set(file, stream);
    this.#leaving.delete(file);
    this.#remember(file, stream);
  }

  #remember(file: FileName, stream: Stream | "plain"): Layout {
    const layout: Layout =
      stream === "plain"
        ? PLAIN_LAYOUT
        : {
            start: ENCRYPTION_HEADER_BYTES,
            decrypt: (offset, bytes) => this.#cipher.xor(stream.key, stream.iv, offset, bytes),
          };
    this.#layouts.set(file, layout);
    return layout;
  }

  /** Keeps the key stream: if the write fails before the file is gone, appends to it continue. */
  #forget(file: FileName): void {
    if (this.#streams.has(file)) this.#leaving.add(file);
    this.#layouts.delete(file);
  }

  #dropGone(): void {
    for (const file of this.#leaving) {
      if (this.#disk.size(file) !== undefined) continue;
      this.#leaving.delete(file);
      this.#streams.delete(file);
      this.#layouts.delete(file);
    }
  }
}

const isSegment = (file: FileName): boolean => fileNumber("log", file) !== undefined;

function zerosFrom(bytes: Uint8Array): number {
  let end = bytes.length;
  if (bytes[end - 1] === 0) {
    const words = new DataView(bytes.buffer, bytes.byteOffset, end);
    while (end >= 8 && (words.getInt32(end - 8) | words.getInt32(end - 4)) === 0) end -= 8;
  }
  while (end > 0 && bytes[end - 1] === 0) end--;
  return end;
}

const isZeros = (bytes: Uint8Array): boolean => zerosFrom(bytes) === 0;

/**
 * The offset at which a segment's ciphertext ends and its preallocated zeros begin. The last frame
 * may end in zeros by chance, so this follows the sizes of the frames.
 */
function writtenEnd(stored: Uint8Array, plain: Uint8Array): number {
  const end = zerosFrom(stored);
  if (end === stored.length || !decodeHeader("log", plain).ok) return end;
  let at = HEADER_BYTES;
  while (at < end && at + FRAME_BYTES <= plain.length && readSafeU64(plain, at + 16) === at) {
    at += FRAME_BYTES + readU32(plain, at + 24);
  }
  return Math.max(at, end);
}
