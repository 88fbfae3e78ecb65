/**
 * The manifest file: a header and version edits, in the log's frame format (`frame.ts`). Each edit
 * is one frame and is synced on its own. A frame's sequence number counts the store's edits.
 *
 * A manifest that has grown too large is rewritten as one edit under the next number. The new file
 * is synced under a temporary name and then renamed, so the manifest with the highest number is
 * always complete, and is the current one.
 *
 * One edit is in flight at a time, so only the last can be torn. Recovery truncates it.
 */
import { assert } from "../../../base/assert.ts";
import type { Wire } from "../../../base/wire.ts";
import { corrupt, readExactly, unreadable } from "../../damage.ts";
import type { Damage } from "../../damage.ts";
import type { DiskOperation, DiskReader } from "../../disk.ts";
import { manifestFile, temporary } from "../../files.ts";
import {
  HEADER_BYTES,
  decodeHeader,
  encodeFrame,
  encodeHeader,
  findFrame,
  readFrame,
  seedOf,
} from "../../frame.ts";
import type { FrameResult, Tail } from "../../frame.ts";
import type { Identity } from "../../types.ts";
import { applyEdit, decodeEdit, editOf, encodeEdit, noFacts } from "./edit.ts";
import type { Facts, ManifestEdit } from "./edit.ts";
import { historyAfter, type QuarantineHistory, UNKNOWN_HISTORY } from "./quarantine-history.ts";

/** The state needed to append to the manifest. */
export interface ManifestFile {
  readonly number: number;
  readonly size: number;
  /** Checksum seed of the file. */
  readonly seed: number;
  /** Sequence number of the last edit. */
  readonly sequence: number;
  /** Size of the first edit, which holds the complete state. */
  readonly baseBytes: number;
  /** Whether bytes of a failed edit may follow `size`. */
  readonly torn: boolean;
}

export interface ManifestWrite {
  readonly operations: readonly DiskOperation[];
  /** The manifest after the operations. */
  readonly manifest: ManifestFile;
}

/** A manifest is rewritten only once it is this many times the size of its first edit. */
const GROWTH = 3;

/** Whether the manifest should be rewritten. */
export const isRewriteDue = ({ size, baseBytes }: ManifestFile, manifestBytes: number): boolean =>
  size >= Math.max(manifestBytes, GROWTH * baseBytes);

/** Appends `edit`. The remains of a failed edit are first truncated, and the truncation synced. */
export function appendEdit(manifest: ManifestFile, edit: ManifestEdit, wire: Wire): ManifestWrite {
  assert(manifest.size >= HEADER_BYTES + manifest.baseBytes, "an edit follows the complete state");
  const file = manifestFile(manifest.number);
  const sequence = manifest.sequence + 1;
  const bytes = encodeFrame(manifest.seed, sequence, manifest.size, encodeEdit(edit, wire));
  const operations: DiskOperation[] = [];
  if (manifest.torn) {
    operations.push({ type: "truncate", file, size: manifest.size }, { type: "sync", file });
  }
  operations.push({ type: "append", file, bytes }, { type: "sync", file });
  const size = manifest.size + bytes.length;
  return { operations, manifest: { ...manifest, size, sequence, torn: false } };
}

/**
 * Writes a new manifest with the state after `edit`. `chain` is any checksum of the log. It makes
 * the checksum seed unpredictable, so that a client cannot craft keys that look like a frame.
 */
export function rewriteManifest(
  before: ManifestFile | undefined,
  facts: Facts,
  edit: ManifestEdit,
  identity: Identity,
  chain: number,
  wire: Wire,
): ManifestWrite {
  const after = applyEdit(facts, edit);
  assert(typeof after !== "string", () => `an edit is true: ${JSON.stringify(after)}`);
  const number = (before?.number ?? 0) + 1;
  const sequence = (before?.sequence ?? 0) + 1;
  const kind = "manifest";
  const header = encodeHeader({ kind, identity, number, sequence, oldest: 0, chain });
  const seed = seedOf(header);
  const bytes = encodeFrame(seed, sequence, HEADER_BYTES, encodeEdit(editOf(after), wire));
  const to = manifestFile(number);
  const file = temporary(to);
  const operations: DiskOperation[] = [
    { type: "create", file },
    { type: "append", file, bytes: header },
    { type: "append", file, bytes },
    { type: "sync", file },
    { type: "rename", file, to },
    { type: "sync_directory" },
  ];
  if (before !== undefined) operations.push({ type: "remove", file: manifestFile(before.number) });
  const size = HEADER_BYTES + bytes.length;
  const manifest = { number, size, seed, sequence, baseBytes: bytes.length, torn: false };
  return { operations, manifest };
}

export interface ManifestReplay {
  readonly ok: true;
  readonly identity: Identity;
  readonly facts: Facts;
  readonly history: QuarantineHistory;
  /** If `torn` is set, the file must be truncated to `size`. */
  readonly manifest: ManifestFile;
  /** Undefined if there is only the first edit, which was synced before the file got its name. */
  readonly tail: Tail | undefined;
  /** What follows the last intact edit. */
  readonly rest: Tail;
}

/** Reads the manifest with this number. */
export function replayManifest(
  reader: DiskReader,
  number: number,
  wire: Wire,
): ManifestReplay | Damage {
  const file = manifestFile(number);
  const read = readExactly(reader, file, 0, reader.size(file) ?? 0);
  if (!read.ok) return read;
  const { bytes } = read;
  const head = decodeHeader("manifest", bytes);
  if (!head.ok) {
    const refuse = head.reason === "version" ? unreadable : corrupt;
    return refuse(file, head.offset, head.detail);
  }
  const { header, seed } = head;
  if (header.number !== number) {
    return corrupt(file, 24, `the file holds manifest ${header.number}`);
  }
  let facts = noFacts();
  let history = UNKNOWN_HISTORY;
  let at = HEADER_BYTES;
  let sequence = header.sequence - 1;
  let baseBytes = 0;
  let tail: Tail | undefined;
  while (at < bytes.length) {
    const frame = readFrame(seed, bytes, at);
    if (frame.type === "end") break;
    if (frame.type !== "frame") {
      // The first edit cannot be torn: it was synced before the rename.
      if (at > HEADER_BYTES && isTail(seed, bytes, at, frame)) break;
      return corrupt(file, at, "an edit is damaged");
    }
    if (frame.sequence !== sequence + 1) {
      return corrupt(file, at, `edit ${frame.sequence} follows edit ${sequence}`);
    }
    const edit = decodeEdit(frame.payload, wire);
    if (!edit.ok) {
      return corrupt(
        file,
        at,
        `the edit has a valid checksum but cannot be decoded: ${edit.reason}`,
      );
    }
    const after = applyEdit(facts, edit.value);
    if (typeof after === "string") return corrupt(file, at, after);
    if (baseBytes > 0) history = historyAfter(history, facts, edit.value);
    facts = after;
    sequence = frame.sequence;
    if (baseBytes === 0) baseBytes = frame.end - at;
    else tail = { at, bytes: bytes.subarray(at) };
    at = frame.end;
  }
  if (baseBytes === 0) return corrupt(file, at, "the manifest has no edits");
  const torn = at < bytes.length;
  const manifest = { number, size: at, seed, sequence, baseBytes, torn };
  const rest = { at, bytes: bytes.subarray(at) };
  return { ok: true, identity: header.identity, facts, history, manifest, tail, rest };
}

/** Whether the invalid frame at `at` can be a torn write, because nothing follows it. */
function isTail(seed: number, bytes: Uint8Array, at: number, frame: FrameResult): boolean {
  if (frame.type === "damaged_header") return findFrame(seed, bytes, at + 1) === undefined;
  return frame.type === "damaged_payload" && frame.end >= bytes.length;
}
