/**
 * The JSON that describes a backup (docs/design/formats.md). `plan.json` is written first and
 * lists no files. `manifest.json` is written last and makes the backup complete.
 */
import { EMPTY_KEY, hex, type Key } from "../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange } from "../../engine/base/range.ts";
import { MAX_TIMESTAMP, Timestamp } from "../../engine/base/timestamp.ts";
import { readUtf8, utf8Size, writeUtf8 } from "../../engine/protocol/utf8.ts";
import type { KeySpace } from "../../client/core/routing/cluster.ts";
import { DATA_FILE, type FileInfo, MAX_FILE_BYTES } from "./data-file.ts";
import { damaged, type Digest, type Directory, refuse } from "./ports.ts";

export const PLAN = "plan.json";
export const MANIFEST = "manifest.json";
const FORMAT = "rutile-backup";
/** Release 0.3.0 reads only the first, and would restore transactional values without expiry. */
const [VERSION, VERSION_WITH_EXPIRY] = [1, 2];
/** Has compressed files, which releases before 0.6.0 would report as damaged. */
const COMPRESSED_VERSION = 3;
/** Has parts, which releases before 0.14.0 would leave out of a restore. */
const PARTS_VERSION = 4;
const MAX_MANIFEST_BYTES = 256 << 20;

/** Which data a backup holds. Keys have no keyspace prefix. */
export interface Scope extends KeyRange {
  readonly mode: KeySpace;
  readonly keyspace: string | undefined;
  /** The column family of raw data. */
  readonly cf: string;
}

export const DIMENSIONS = ["mode", "keyspace", "cf"] as const;
export type Dimension = (typeof DIMENSIONS)[number];

/** A backup of another scope, in a folder of the directory. */
export interface Part {
  readonly folder: string;
  /** The digest of its manifest. */
  readonly sha256: string;
}

export interface Manifest extends Scope {
  readonly id: string;
  readonly clusterId: bigint;
  readonly apiVersion: number;
  /** The snapshot's; for raw data, the start of the backup. */
  readonly timestamp: Timestamp;
  readonly base: BaseReference | undefined;
  /** The id of the mark that the backup has left in its regions (`marks.ts`). */
  readonly mark?: bigint;
  /** The backup also covers the scopes that differ from its own in these (`coverage.ts`). */
  readonly spans?: readonly Dimension[] | undefined;
  /** Absent if there are none. */
  readonly parts?: readonly Part[] | undefined;
  /** In key order. Their ranges cover the backup's range exactly. */
  readonly files: readonly FileInfo[];
}

export interface BaseReference {
  readonly path: string;
  /** The digest of the base's manifest. */
  readonly sha256: string;
}

export interface Backup extends Manifest {
  readonly directory: Directory;
  readonly sha256: string;
}

export function encodeManifest(manifest: Manifest, digest: Digest): Uint8Array {
  const { id, apiVersion, mode, keyspace, cf, base, spans, parts } = manifest;
  const hasExpiry = mode === "transactional" && manifest.files.some(({ expiring }) => expiring > 0);
  const isCompressed = manifest.files.some(({ dataBytes }) => dataBytes !== undefined);
  const ownVersion = isCompressed ? COMPRESSED_VERSION : hasExpiry ? VERSION_WITH_EXPIRY : VERSION;
  const body = {
    format: FORMAT,
    version: parts === undefined ? ownVersion : PARTS_VERSION,
    id,
    clusterId: String(manifest.clusterId),
    apiVersion,
    mode,
    keyspace,
    cf,
    ...hexRange(manifest),
    timestamp: String(manifest.timestamp),
    base,
    mark: manifest.mark?.toString(),
    spans: spans?.join() || undefined,
    parts,
    files: manifest.files.map((file) => ({ ...file, ...hexRange(file) })),
  };
  const sealed = { ...body, sha256: checksumOf(body, digest) };
  const bytes = utf8(`${JSON.stringify(sealed, undefined, 2)}\n`);
  if (bytes.length > MAX_MANIFEST_BYTES)
    refuse("the manifest is too large: back up smaller ranges");
  return bytes;
}

/** Undefined if the file does not exist. */
export async function readManifest(
  directory: Directory,
  name: typeof PLAN | typeof MANIFEST,
  digest: Digest,
): Promise<Backup | undefined> {
  const bytes = await directory.read(name, MAX_MANIFEST_BYTES);
  if (bytes === undefined) return undefined;
  const fail = (problem: string): never => damaged(directory, name, problem);
  const { sha256, ...body } = recordOf(parseJson(bytes) ?? fail("is not valid JSON"));
  if (body["format"] !== FORMAT) fail("is not the manifest of a Rutile backup");
  const fields = new Fields(body, fail);
  const version = fields.number("version");
  if (version < VERSION || version > PARTS_VERSION) {
    refuse(`${directory.path} has backup format ${version}; this release reads formats 1 to 4`);
  }
  const checksum = checksumOf(body, digest);
  if (sha256 !== checksum) fail("fails its checksum");
  const manifest = manifestOf(fields);
  if (name === MANIFEST && gapsOf(manifest, manifest.files)?.length !== 0) {
    fail("lists files that do not cover its key range");
  }
  return { ...manifest, directory, sha256: checksum };
}

/** What `files` leave of `range`; undefined if they overlap, are unsorted or exceed it. */
export function gapsOf(range: KeyRange, files: readonly KeyRange[]): KeyRange[] | undefined {
  const gaps: KeyRange[] = [];
  let next: Key | undefined = range.start;
  for (const { start, end } of files) {
    const exceeds = range.end !== EMPTY_KEY && (end === EMPTY_KEY || end > range.end);
    if (next === undefined || start < next || exceeds || isEmptyRange({ start, end })) {
      return undefined;
    }
    if (next < start) gaps.push({ start: next, end: start });
    next = end === range.end ? undefined : end;
  }
  return next === undefined ? gaps : [...gaps, { start: next, end: range.end }];
}

export const byStart = (a: KeyRange, b: KeyRange): number =>
  a.start < b.start ? -1 : Number(a.start > b.start);

function manifestOf(fields: Fields): Manifest {
  const base = fields.has("base") ? fields.object("base") : undefined;
  return {
    id: fields.text("id", /^[\w-]{1,64}$/),
    clusterId: fields.u64("clusterId"),
    apiVersion: fields.number("apiVersion"),
    mode: fields.text("mode", /^(raw|transactional)$/) as KeySpace,
    keyspace: fields.has("keyspace") ? fields.text("keyspace") : undefined,
    cf: fields.text("cf", /^(default|lock|write)$/),
    start: fields.key("start"),
    end: fields.key("end"),
    timestamp: Timestamp(fields.u64("timestamp")),
    base: base && { path: base.text("path"), sha256: base.text("sha256") },
    ...(fields.has("mark") ? { mark: fields.u64("mark") } : {}),
    ...(fields.has("spans") && { spans: spansOf(fields.text("spans")) }),
    ...(fields.has("parts") && { parts: fields.list("parts").map(partOf) }),
    files: fields.list("files").map((file) => fileOf(file, DATA_FILE)),
  };
}

const spansOf = (text: string): Dimension[] =>
  DIMENSIONS.filter((one) => text.split(",").includes(one));

const partOf = (part: Fields): Part => ({
  folder: part.text("folder", /^[a-z][a-z\d-]*$/),
  sha256: part.text("sha256"),
});

export const fileOf = (file: Fields, names: RegExp): FileInfo => ({
  name: file.text("name", names),
  start: file.key("start"),
  end: file.key("end"),
  bytes: file.number("bytes", MAX_FILE_BYTES),
  puts: file.number("puts"),
  deletes: file.number("deletes"),
  expiring: file.number("expiring"),
  ...(file.has("dataBytes") ? { dataBytes: file.number("dataBytes") } : {}),
  sha256: file.text("sha256"),
});

/** Checked access to a JSON object. */
export class Fields {
  readonly #values: Readonly<Record<string, unknown>>;
  readonly #fail: (problem: string) => never;

  constructor(value: unknown, fail: (problem: string) => never) {
    this.#values = recordOf(value);
    this.#fail = fail;
  }

  has(name: string): boolean {
    return this.#values[name] !== undefined;
  }

  text(name: string, pattern: RegExp = /./s): string {
    const value = this.#values[name];
    return typeof value === "string" && pattern.test(value) ? value : this.#invalid(name);
  }

  number(name: string, max: number = Number.MAX_SAFE_INTEGER): number {
    const value = this.#values[name];
    const isValid = typeof value === "number" && Number.isInteger(value) && value >= 0;
    return isValid && value <= max ? value : this.#invalid(name);
  }

  u64(name: string): bigint {
    const value = BigInt(this.text(name, /^\d{1,20}$/));
    return value <= MAX_TIMESTAMP ? value : this.#invalid(name);
  }

  key(name: string): Key {
    const digits = this.text(name, /^(?:[\da-f]{2})*$/);
    return digits.replace(/../g, (byte) => String.fromCharCode(Number(`0x${byte}`))) as Key;
  }

  object(name: string): Fields {
    return new Fields(this.#values[name], this.#fail);
  }

  list(name: string): Fields[] {
    const value = this.#values[name];
    if (!Array.isArray(value)) return this.#invalid(name);
    return value.map((item) => new Fields(item, this.#fail));
  }

  #invalid(name: string): never {
    return this.#fail(`has an invalid field "${name}"`);
  }
}

const recordOf = (value: unknown): Record<string, unknown> =>
  value instanceof Object ? (value as Record<string, unknown>) : {};

export function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(readUtf8(bytes, 0, bytes.length) ?? "");
  } catch {
    return undefined;
  }
}

export const hexRange = ({ start, end }: KeyRange): object => ({
  start: hex(start),
  end: hex(end),
});

const checksumOf = (body: object, digest: Digest): string =>
  hex(digest(utf8(JSON.stringify(body))));

export function utf8(text: string): Uint8Array {
  const bytes = new Uint8Array(utf8Size(text));
  writeUtf8(text, bytes, 0);
  return bytes;
}
