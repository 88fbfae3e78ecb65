/**
 * One message for the appends and acknowledgements that a step sends to one store, in all regions.
 * It starts with the byte 1, which no msgpack tuple does. Records follow, in which
 * numbers are varints, `sentAt` is a little-endian double, and keys and data have a length first.
 *
 *   record    kind, region, from, to, confVer, version, term, sentAt, then by kind:
 *   0 append  startKey, endKey, previousIndex, previousTerm, commit, count, (term, type, data)…
 *   1 accept  index
 *   2 accept  index, promiseMs
 *
 * An acknowledgement has no range, because it never creates a replica.
 */
import { EMPTY_KEY, type Key, writeKey } from "../base/bytes.ts";
import type { LogIndex, PeerId, RegionId, Term } from "../base/ids.ts";
import type { Decoded } from "../base/wire.ts";
import * as read from "../protocol/reader.ts";
import { plainBytes, reserve, safe64, type Writer, writtenView } from "../protocol/writer.ts";
import type { AppendRequest, AppendResponse, Entry } from "../raft/types.ts";
import type { RaftEnvelope, StoreMessage } from "./types.ts";

export type AppendEnvelope = RaftEnvelope & { readonly message: AppendRequest | AppendResponse };

const MARK = 1;
const [APPEND, ACCEPT, ACCEPT_WITH_LENGTH] = [0, 1, 2];
/** The most records and entries in a batch that is read. Each costs an object. */
const MAX_ITEMS = 1 << 19;

export const isAppendBatch = (bytes: Uint8Array): boolean => bytes[0] === MARK;

/** Rejections are rare, and stay tuples. */
export const fitsAppendBatch = (m: StoreMessage): m is AppendEnvelope =>
  m.type === "raft" &&
  (m.message.type === "append_request" ||
    (m.message.type === "append_response" && !m.message.rejected));

/** The result is a view of the writer's buffer. A writer works backwards. */
export function encodeAppendBatch(envelopes: readonly AppendEnvelope[], w: Writer): Uint8Array {
  w.size = 0;
  const time = new DataView(new ArrayBuffer(8));
  for (let i = envelopes.length - 1; i >= 0; i--) {
    const { region, from, to, confVer, version, startKey, endKey, message } = envelopes[i]!;
    let kind = APPEND;
    if (message.type === "append_request") {
      writeEntries(w, message);
      writeBoundary(w, endKey);
      writeBoundary(w, startKey);
    } else {
      kind = message.promiseMs === undefined ? ACCEPT : ACCEPT_WITH_LENGTH;
      if (message.promiseMs !== undefined) safe64(w, message.promiseMs);
      safe64(w, message.index);
    }
    time.setFloat64(0, message.sentAt, true);
    const at = reserve(w, 8);
    for (let byte = 0; byte < 8; byte++) w.buffer[at + byte] = time.getUint8(byte);
    safe64(w, message.term);
    safe64(w, version);
    safe64(w, confVer);
    safe64(w, to);
    safe64(w, from);
    safe64(w, region);
    safe64(w, kind);
  }
  safe64(w, MARK);
  return writtenView(w);
}

function writeEntries(w: Writer, m: AppendRequest): void {
  for (let i = m.entries.length - 1; i >= 0; i--) {
    const { term, type, data } = m.entries[i]!;
    plainBytes(w, data);
    safe64(w, data.length);
    safe64(w, type === "normal" ? 0 : 1);
    safe64(w, term);
  }
  safe64(w, m.entries.length);
  safe64(w, m.commit);
  safe64(w, m.previousTerm);
  safe64(w, m.previousIndex);
}

function writeBoundary(w: Writer, key: Key): void {
  const at = reserve(w, key.length);
  writeKey(key, w.buffer, at);
  safe64(w, key.length);
}

/** `bytes` may be anything. The data of entries are views of it. */
export function decodeAppendBatch(bytes: Uint8Array): Decoded<readonly AppendEnvelope[]> {
  const r = read.createReader(bytes, MAX_ITEMS);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const envelopes: AppendEnvelope[] = [];
  if (read.safeUint64(r) !== MARK) read.fail(r, "not an append batch");
  while (r.at < bytes.length) envelopes.push(readEnvelope(r, view));
  return r.failure === undefined
    ? { ok: true, value: envelopes }
    : { ok: false, reason: r.failure };
}

function readEnvelope(r: read.Reader, view: DataView): AppendEnvelope {
  read.count(r);
  const kind = read.safeUint64(r);
  const region = read.safeUint64(r) as RegionId;
  const from = read.safeUint64(r) as PeerId;
  const to = read.safeUint64(r) as PeerId;
  const confVer = read.safeUint64(r);
  const version = read.safeUint64(r);
  const term = read.safeUint64(r) as Term;
  const sentAt = r.at + 8 <= view.byteLength ? view.getFloat64(r.at, true) : Number.NaN;
  if (!Number.isFinite(sentAt) || kind > ACCEPT_WITH_LENGTH) read.fail(r, "a record is malformed");
  r.at += 8;
  const startKey = kind === APPEND ? read.key(r) : EMPTY_KEY;
  const endKey = kind === APPEND ? read.key(r) : EMPTY_KEY;
  const message = kind === APPEND ? readAppend(r, term, sentAt) : readAccept(r, kind, term, sentAt);
  return { type: "raft", region, from, to, confVer, version, startKey, endKey, message };
}

function readAppend(r: read.Reader, term: Term, sentAt: number): AppendRequest {
  const previousIndex = read.safeUint64(r) as LogIndex;
  const previousTerm = read.safeUint64(r) as Term;
  const commit = read.safeUint64(r) as LogIndex;
  const count = read.safeUint64(r);
  if (!Number.isSafeInteger(previousIndex + count)) read.fail(r, "an index is too large");
  const entries: Entry[] = [];
  while (entries.length < count && r.failure === undefined) {
    read.count(r);
    const entryTerm = read.safeUint64(r) as Term;
    const type = read.safeUint64(r);
    if (type > 1) read.fail(r, "an entry has an unknown type");
    entries.push({
      index: (previousIndex + 1 + entries.length) as LogIndex,
      term: entryTerm,
      type: type === 0 ? "normal" : "configuration",
      data: read.bytes(r),
    });
  }
  return { type: "append_request", term, previousIndex, previousTerm, entries, commit, sentAt };
}

function readAccept(r: read.Reader, kind: number, term: Term, sentAt: number): AppendResponse {
  const accept: AppendResponse = {
    type: "append_response",
    term,
    index: read.safeUint64(r) as LogIndex,
    rejected: false,
    hintIndex: 0 as LogIndex,
    hintTerm: 0 as Term,
    sentAt,
  };
  return kind === ACCEPT ? accept : { ...accept, promiseMs: read.safeUint64(r) };
}
