/** The errors that several parts of collections throw. */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { tupleText } from "../../../engine/base/tuple-text.ts";
import { keyText } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import { CHANGED, type Mark } from "./stored-index.ts";

/** `record` has the unique value of `entry`, which belongs to `owner`. */
export type Duplicate = Readonly<Record<"entry" | "record" | "owner", Key>>;

/** The duplicates that the error of a build names. */
export const MAX_NAMED_DUPLICATES = 100;

interface Named {
  readonly name: string;
  readonly title: string;
}

interface Located extends Named {
  readonly entries: { readonly start: Key };
}

const pairText = ({ record, owner }: Duplicate): string =>
  `${keyText(record)} has the same value as ${keyText(owner)}`;

/** Names both records, the index and the value. */
export function duplicateText({ title, entries }: Located, duplicate: Duplicate): string {
  const elements = duplicate.entry.slice(entries.start.length) as Key;
  return `${pairText(duplicate)} in the unique ${title}: ${tupleText(elements) ?? keyText(elements)}`;
}

export const duplicateError = (index: Named, duplicate: Duplicate): ClientError =>
  new ClientError(
    "exists",
    `${pairText(duplicate)} in the unique ${index.title}`,
    keyToBytes(duplicate.entry),
  );

/** The error of a build that has found `count` duplicates, which begin with `named`. */
export function duplicatesError(
  index: Located,
  named: readonly Duplicate[],
  count: number,
): ClientError {
  const [first, ...others] = named;
  const more =
    count > named.length
      ? `, of which ${named.length} are named; the index's check(client) lists 1,000`
      : "";
  const text =
    `${duplicateText(index, first!)}. Duplicates in all: ${count}${more}. ` +
    "Change or delete them, and build it again";
  return new ClientError(
    "exists",
    [text, ...others.map((one) => duplicateText(index, one))].join("\n"),
    keyToBytes(first!.entry),
  );
}

export const notReady = (index: Named, because: string, otherwise: string = ""): ClientError =>
  new ClientError(
    "refused",
    `${index.title} is not ready, because ${because}: ${callBuild(index)}${otherwise}`,
  );

/** Completes the advice to build an index whose function may have changed. */
export const ONCE_STOPPED =
  " when no process has another function, or go back to the old function and add a new index";

export const spoiledError = (index: Named, mark?: Mark): ClientError =>
  mark?.[CHANGED] === undefined
    ? notReady(index, "it is marked for a repair, as after a partial restore or import")
    : notReady(
        index,
        "a process has found that its function gives other entries than the stored ones",
        " when all processes have the same function",
      );

export const notedError = (index: Named): ClientError =>
  new ClientError(
    "refused",
    `the last build of ${index.title} has found duplicates of a value that this call concerns: ` +
      `change or delete them, and ${callBuild(index)}`,
  );

/** A key or its value does not fit the program's declaration. */
export function keyMisuse(key: Uint8Array, problem: string, cause?: unknown): ClientError {
  const detail = cause instanceof Error ? `: ${cause.message}` : "";
  const error = new ClientError(
    "misuse",
    `key ${keyText(keyFromBytes(key))} ${problem}${detail}`,
    key,
  );
  if (cause !== undefined) error.cause = cause;
  return error;
}

/** The call of an index's `build`, as a program writes it. */
export function buildCallOf(name: string): string {
  const isIdentifier = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(name);
  return `indexes${isIdentifier ? `.${name}` : `[${JSON.stringify(name)}]`}.build(client)`;
}

export const callBuild = ({ name }: Named): string => `call ${buildCallOf(name)}`;
