/**
 * The options of `backup` and `restore`. They are the flags of the two commands, in camel case
 * (docs/reference/ctl.md).
 */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { prefixEnd } from "../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../engine/base/range.ts";
import type { Timestamp } from "../engine/base/timestamp.ts";
import { isAbsent, misuse, whole } from "../client/core/arguments.ts";
import { BackupError } from "../backup/core/ports.ts";
import { keyOf } from "../client/core/bytes.ts";
import { ClientError } from "../client/core/errors.ts";
import { OptionChecker, type OptionRule, type OptionRules, rule } from "../client/core/options.ts";
import { pathWarning } from "../runtime/path-mistakes.ts";
import { S3_URL } from "../backup/node/directory.ts";
import { timestampOf } from "../backup/node/times.ts";
import { rangeOfSubspace } from "../client/typed/subspace-range.ts";
import type { Subspace } from "../client/typed/subspace.ts";

export interface TransferOptions {
  /**
   * Only the keys that begin with it, or those of a subspace, or of a collection with its indexes.
   */
  readonly prefix?: string | Uint8Array | Pick<Subspace<unknown, unknown>, "unpack"> | undefined;
  /** Selects only the keys from this one on. */
  readonly start?: string | Uint8Array | undefined;
  /** Selects only the keys before this one. */
  readonly end?: string | Uint8Array | undefined;
  /** The base of an incremental backup, or where bases have moved. */
  readonly base?: string | readonly string[] | undefined;
  /** Finally compares every key in the files with the database. */
  readonly verify?: boolean | undefined;
  /** The path of a file with 64 hexadecimal digits. */
  readonly encryptionKey?: string | undefined;
  /** By default `AWS_ENDPOINT_URL_S3` or `AWS_ENDPOINT_URL`. */
  readonly s3Endpoint?: string | undefined;
  /** By default `AWS_REGION`, `AWS_DEFAULT_REGION` or `us-east-1`. */
  readonly s3Region?: string | undefined;
  /** Puts the bucket into the host name instead of the path. */
  readonly s3VirtualHost?: boolean | undefined;
  /** Without other credentials, asks the EC2 instance's metadata. */
  readonly s3InstanceRole?: boolean | undefined;
  /** Key ranges in progress at once: 2 by default, at most 64. */
  readonly concurrency?: number | undefined;
  /** For each request, with its retries. */
  readonly timeoutMs?: number | undefined;
}

/** The flags of `rutile backup`. */
export interface BackupOptions extends TransferOptions {
  /** The time of the snapshot: a timestamp, a date or an RFC 3339 time. The default is now. */
  readonly timestamp?: bigint | Date | string | undefined;
  /** Continues an interrupted backup. It is refused if the backup is complete. */
  readonly resume?: boolean | undefined;
  /** How long an interrupted backup holds back garbage collection: one minute by default. */
  readonly gcTtlMs?: number | undefined;
}

/** The flags of `rutile restore`. */
export interface RestoreOptions extends TransferOptions {
  /**
   * A time in the backup's log: a timestamp, a date, an RFC 3339 time, `"snapshot"` for its
   * beginning, or `"latest"`, which is the default.
   */
  readonly at?: bigint | Date | string | undefined;
  /** Leaves out the raw keys of a cluster's backup, which an embedded database cannot hold. */
  readonly transactional?: boolean | undefined;
  /** Accepts a time at which an import or a range deletion left a gap in the log. */
  readonly allowInexact?: boolean | undefined;
  /** Accepts a backup that lacks data which no option has left out, such as later raw keys. */
  readonly allowIncomplete?: boolean | undefined;
  /** Is put before every restored key. */
  readonly addPrefix?: string | Uint8Array | undefined;
  /** Makes `prefix`, or `start` to `end`, of a closed database equal to the backup. */
  readonly replace?: boolean | undefined;
  /** With `replace`: accepts that values expire early if the backup's time is ahead. */
  readonly allowEarlyExpiry?: boolean | undefined;
}

export const NAMED_TIMES = ["snapshot", "latest"] as const;

const isText = (value: unknown): boolean => typeof value === "string";
const isKey = (value: unknown): value is string | Uint8Array =>
  isText(value) || value instanceof Uint8Array;
const text = (aliases = ""): OptionRule => rule("a string", isText, aliases);
const flag = (aliases = ""): OptionRule =>
  rule("true or false", (value) => typeof value === "boolean", aliases);
const number = (aliases = ""): OptionRule =>
  rule("a number", (value) => typeof value === "number", aliases);
const key = (aliases = ""): OptionRule => rule("a string or a Uint8Array", isKey, aliases);
const TIME = "a timestamp, a Date, or a time with its zone, such as 2026-03-01T12:30:00Z";
const isTime = (value: unknown): boolean => timeGiven(value) !== undefined;

/** Flags that a call must not ignore. */
const only = (where: string, ...names: string[]): OptionRules =>
  Object.fromEntries(
    names.map((name) => [name, rule(`left out (it needs ${where})`, (value) => value === false)]),
  );

const TRANSFER_RULES: OptionRules = {
  prefix: {
    ...rule(
      "a string, a Uint8Array, a subspace or a collection",
      (value) => isKey(value) || rangeOfSubspace(value) !== undefined,
      "keyPrefix",
    ),
    ifUndefined: "cover all prefixes",
  },
  start: key("startKey from"),
  end: key("endKey to"),
  base: rule(
    "a string, or an array of them",
    (value) => [value].flat().every(isText),
    "bases incremental",
  ),
  verify: flag(),
  encryptionKey: rule("the path of a key file", isText, "key keyFile encrypt"),
  s3Endpoint: text("endpoint"),
  s3Region: text("region"),
  s3VirtualHost: flag(),
  s3InstanceRole: flag(),
  concurrency: number("parallelism"),
  timeoutMs: number("timeout"),
};

export const BACKUP_RULES: OptionRules = {
  ...TRANSFER_RULES,
  timestamp: rule(TIME, isTime, "at time"),
  resume: flag(),
  gcTtlMs: number("gcTtl"),
  ...only("the command rutile backup", "follow", "verifyOnly", "raw", "cf", "keyspace"),
};

export const RESTORE_RULES: OptionRules = {
  ...TRANSFER_RULES,
  at: rule(
    `${TIME}, "snapshot" or "latest"`,
    (value) => NAMED_TIMES.some((name) => name === value) || isTime(value),
    "time timestamp until asOf",
  ),
  transactional: flag(),
  allowInexact: flag(),
  allowIncomplete: flag(),
  addPrefix: key(),
  replace: flag("overwrite"),
  allowEarlyExpiry: flag("allowsEarlyExpiry"),
  ...only(
    "a cluster",
    "raw",
    "keyspace",
    "fromKeyspace",
    "placement",
    "permissions",
    "resume",
    "allKeyspaces",
    "replaceRaw",
    "abandon",
  ),
};

export const emitWarning = (message: string): void => process.emitWarning(message, "RutileWarning");

/** Returns the options without those that are null or undefined. */
export function checkedOptions<T extends TransferOptions>(options: T, rules: OptionRules): T {
  new OptionChecker(rules, emitWarning).check(options, rules);
  whole("concurrency", options.concurrency ?? 1, 1, 64);
  whole("timeoutMs", options.timeoutMs ?? 1, 1, 2 ** 31 - 1);
  return Object.fromEntries(Object.entries(options).filter(([, value]) => !isAbsent(value))) as T;
}

export function timeGiven(value: unknown): Timestamp | undefined {
  if (value instanceof Date) return timestampOf(value.toJSON() ?? "");
  const isReadable = typeof value === "string" || typeof value === "bigint";
  return isReadable ? timestampOf(String(value)) : undefined;
}

export function rangeGiven({ prefix, start, end }: TransferOptions): KeyRange | undefined {
  if ((prefix ?? start ?? end) === undefined) return undefined;
  const first = keyOf(isKey(prefix) ? prefix : "");
  const bounds = { start: keyOf(start ?? ""), end: keyOf(end ?? "") };
  const range = within(bounds, rangeOfSubspace(prefix) ?? { start: first, end: prefixEnd(first) });
  if (isEmptyRange(range)) throw new ClientError("misuse", "the key range is empty");
  return range;
}

type Warn = (message: string) => void;

export function pathGiven(name: string, path: string | URL, warn: Warn): string {
  if (path instanceof URL && path.protocol === "file:") return fileURLToPath(path);
  if (typeof path !== "string" || /^$|^\w+:\/\/|^:memory:$/.test(path))
    return misuse(name, "a path on a disk, or a file URL as a URL object", path);
  const warning = pathWarning(name, path);
  if (warning !== undefined) warn(warning);
  return resolve(path);
}

export const locationGiven = (name: string, location: string | URL, warn: Warn): string =>
  S3_URL.test(String(location)) ? String(location) : pathGiven(name, location, warn);

export const basesGiven = ({ base = [] }: TransferOptions, warn: Warn): string[] =>
  [base].flat().map((location) => locationGiven("base", location, warn));

/** Makes a message name the options of a call instead of the flags of its command. */
const withOptionNames = (message: string, rules: OptionRules): string =>
  message.replace(
    /(?<=^|[ (])(?<!backup |--raw )--([a-z][a-z\d-]+)(=?)(?![^ ,;:.)])/g,
    (given, words: string, empty: string) => {
      const name = words.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
      if (!Object.hasOwn(rules, name) || rules[name]!.expected.startsWith("left out")) return given;
      return empty === "" ? `the option ${name}` : `${name}: ""`;
    },
  );

/** Runs a call. Its warnings are emitted, and also added to its result if there are any. */
export async function asCall<T extends object>(
  rules: OptionRules,
  work: (warn: (message: string) => void) => Promise<T>,
): Promise<T & { readonly warnings?: readonly string[] }> {
  const warnings: string[] = [];
  try {
    const result = await work((message) => {
      warnings.push(withOptionNames(message, rules));
      emitWarning(warnings.at(-1)!);
    });
    return warnings.length === 0 ? result : { ...result, warnings };
  } catch (error) {
    const isMisuse = error instanceof ClientError && error.reason === "misuse";
    if (!isMisuse && !(error instanceof BackupError)) throw error;
    const reason =
      error.reason === "expired" || error.reason === "misuse" ? error.reason : "refused";
    throw new ClientError(reason, withOptionNames(error.message, rules));
  }
}
