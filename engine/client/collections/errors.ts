/** The errors that several parts of collections throw. */
import { type Key, keyFromBytes, keyToBytes } from "../../base/bytes.ts";
import { keyText } from "../bytes.ts";
import { ClientError } from "../errors.ts";

/** `record` has the unique value of `entry`, which belongs to `owner`. */
export type Duplicate = Readonly<Record<"entry" | "record" | "owner", Key>>;

/** The duplicates that the error of a build names. */
export const MAX_NAMED_DUPLICATES = 100;

interface Named {
  readonly name: string;
  readonly title: string;
}

const pairText = ({ record, owner }: Duplicate): string =>
  `${keyText(record)} has the same value as ${keyText(owner)}`;

export const duplicateError = (index: Named, duplicate: Duplicate): ClientError =>
  new ClientError(
    "exists",
    `${pairText(duplicate)} in the unique ${index.title}`,
    keyToBytes(duplicate.entry),
  );

/** The error of a build that has found `count` duplicates, which begin with `named`. */
export function duplicatesError(
  index: Named,
  named: readonly Duplicate[],
  count: number,
): ClientError {
  const [first, ...others] = named;
  const more =
    count > named.length ? `, of which ${named.length} are named; check() lists more` : "";
  const text =
    `${pairText(first!)} in the unique ${index.title}. Duplicates in all: ${count}${more}. ` +
    "Change or delete them, and build it again";
  return new ClientError(
    "exists",
    [text, ...others.map(pairText)].join("\n"),
    keyToBytes(first!.entry),
  );
}

export const notReady = (index: Named, because: string, otherwise: string = ""): ClientError =>
  new ClientError(
    "refused",
    `${index.title} is not ready, because ${because}: ${callBuild(index)}${otherwise}`,
  );

export const spoiledError = (index: Named): ClientError =>
  notReady(index, "it is marked for a repair, as after a partial restore or import");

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
