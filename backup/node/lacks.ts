/**
 * The data that a backup lacks although no flag has left it out (docs/design/backups.md#backups). A
 * log cannot hold raw keys, other keyspaces or etcd keys, chains of releases before 0.14.0 hold one
 * kind of keys, and a cluster has only a part of an unfinished restore. A command fails if it was
 * asked for such data, unless the user accepts the lack.
 */
import { hex } from "../../engine/base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../engine/base/range.ts";
import { MAX_TIMESTAMP } from "../../engine/base/timestamp.ts";
import type { Stored } from "../core/chain.ts";
import { describeScope } from "../core/coverage.ts";
import type { Dimension, Scope } from "../core/manifest.ts";
import type { ClusterFile, Lack } from "./cluster-file.ts";
import { describeTimestamp } from "./times.ts";

/** What a command was asked for. An absent field selects all. */
export interface Wanted {
  readonly mode?: Scope["mode"] | undefined;
  readonly keyspace?: string | undefined;
  readonly hasEtcdKeys: boolean;
  /** The default is the newest state. */
  readonly timestamp?: bigint | undefined;
  /** The time of that newest state, if it is known. */
  readonly reaches?: bigint | undefined;
  readonly range?: KeyRange | undefined;
}

const MAX_NAMED_LACKS = 5;
/** Earlier releases have recorded their lacks only as texts in `leftOut`. */
const END_OF_LOG_NOTE = ", which the log cannot hold: back them up separately";
const SCOPE_OF_NOTE = /^(raw|transactional) keys(?: of the column [^,]+)?(?: of keyspace ([^,]+))?/;
const NOTE_OF_RAW_KEYS = /^raw keys(?!, if there are any)/;
const NOTE_OF_ETCD_KEYS = /^[\d,]+ etcd keys?$/;

/** What the user has left open. Before release 0.14.0, no flag stood for transactional keys. */
export const openDimensions = ({ spans, mode }: Stored): readonly Dimension[] =>
  spans?.length ? spans : mode === "transactional" ? ["mode", "cf"] : [];

/** All that the cluster file names, for any time. */
export const recordedLacks = (backup: Stored, file: ClusterFile | undefined): Lack[] => [
  ...(file?.leftOut ?? []).flatMap((text) => lackOfNote(backup, text) ?? []),
  ...(file?.lacks ?? []),
];

/** A log continues only the backup's own files, so its parts stay at the snapshot. */
export const lacksOfParts = ({ timestamp }: Stored, parts: readonly Scope[]): Lack[] =>
  parts.map((part) => ({
    kind: part.mode,
    keyspace: part.keyspace,
    after: String(timestamp),
    text: `the changes of the ${describeScope(part)} after ${describeTimestamp(timestamp)}`,
  }));

export function lacksAmong(lacks: readonly Lack[], wanted: Wanted): Lack[] {
  const { mode, keyspace, hasEtcdKeys, timestamp = MAX_TIMESTAMP } = wanted;
  const { start, end } = wanted.range ?? EVERYWHERE;
  const time = wanted.timestamp ?? wanted.reaches ?? MAX_TIMESTAMP;
  // Hex digits have the order of their bytes.
  const isInRange = ({ of }: Lack): boolean =>
    of === undefined ||
    ((of.end === "" || hex(start) < of.end) && (end === "" || of.start < hex(end)));
  const isWanted = (lack: Lack): boolean =>
    lack.kind === "etcd"
      ? hasEtcdKeys
      : (mode === undefined || (lack.of?.mode ?? lack.kind) === mode || lack.kind === "keyspace") &&
        (keyspace === undefined || lack.keyspace === keyspace) &&
        isInRange(lack);
  const isInForce = ({ after, until }: Lack): boolean =>
    BigInt(after) < timestamp && (until === undefined || time < BigInt(until));
  return lacks.filter((lack) => isInForce(lack) && isWanted(lack));
}

/** Whether both describe the same keys of the same restore. */
export const isSameRestore = (a: Lack, b: Lack): boolean =>
  a.kind === "restore" &&
  JSON.stringify([a.text, a.keyspace, a.of]) === JSON.stringify([b.text, b.keyspace, b.of]);

/** The file with further lacks. Earlier releases repeat only `leftOut`. */
export const withLacks = (file: ClusterFile, added: readonly Lack[]): ClusterFile =>
  added.length === 0
    ? file
    : {
        ...file,
        leftOut: [...new Set([...file.leftOut, ...added.map(({ text }) => text)])],
        lacks: [...(file.lacks ?? []), ...added],
      };

export function describeLacks({ directory }: Stored, lacks: readonly Lack[]): string {
  const texts = [...new Set(lacks.map(({ text }) => text))];
  const named = texts.slice(0, MAX_NAMED_LACKS);
  if (texts.length > named.length) named.push(`and ${texts.length - named.length} more`);
  return `${directory.path} is incomplete, because it lacks ${named.join("; ")}`;
}

/** The flags of a restore that leave `lacks` out. */
export function flagsWithout(backup: Stored, lacks: readonly Lack[]): string[] {
  const flagOf = ({ kind, keyspace }: Lack): string => {
    if (kind === "etcd") return "--no-placement";
    if (keyspace !== backup.keyspace) return `--keyspace ${backup.keyspace}`;
    return "--transactional";
  };
  return [...new Set(lacks.map(flagOf))];
}

function lackOfNote(backup: Stored, text: string): Lack | undefined {
  const [, mode, keyspace] = SCOPE_OF_NOTE.exec(text) ?? [];
  if (mode !== undefined && text.endsWith(END_OF_LOG_NOTE))
    return { kind: mode as Scope["mode"], keyspace, after: String(backup.timestamp), text };
  if (backup.spans?.length) return undefined;
  if (NOTE_OF_ETCD_KEYS.test(text)) return { kind: "etcd", after: "0", text };
  if (backup.mode === "raw" || !NOTE_OF_RAW_KEYS.test(text)) return undefined;
  return { kind: "raw", keyspace: backup.keyspace, after: "0", text };
}
