/**
 * The data that a backup lacks although no flag has left it out (docs/design/backups.md#backups). A
 * log cannot hold raw keys, other keyspaces or etcd keys, and chains of releases before 0.14.0 hold
 * one kind of keys. A command fails if it was asked for such data, unless the user accepts the
 * lack.
 */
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
  const isWanted = (lack: Lack): boolean =>
    lack.kind === "etcd"
      ? hasEtcdKeys
      : (mode === undefined || lack.kind === mode || lack.kind === "keyspace") &&
        (keyspace === undefined || lack.keyspace === keyspace);
  return lacks.filter((lack) => BigInt(lack.after) < timestamp && isWanted(lack));
}

export function describeLacks({ directory }: Stored, lacks: readonly Lack[]): string {
  const named = lacks.slice(0, MAX_NAMED_LACKS).map(({ text }) => text);
  if (lacks.length > named.length) named.push(`and ${lacks.length - named.length} more`);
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
