/** The errors that several parts of collections throw. */
import { type Key, keyFromBytes, keyToBytes } from "../../base/bytes.ts";
import { keyText } from "../bytes.ts";
import { ClientError } from "../errors.ts";

/** `record` has the unique value of `entry`, which belongs to `owner`. */
export type Duplicate = Readonly<Record<"entry" | "record" | "owner", Key>>;

export function duplicateError(
  index: { readonly title: string },
  { entry, record, owner }: Duplicate,
  remedy: string = "",
): ClientError {
  const text = `${keyText(record)} has the same value as ${keyText(owner)} in the unique ${index.title}`;
  return new ClientError("exists", text + remedy, keyToBytes(entry));
}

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

export const callBuild = (index: { readonly name: string }): string =>
  `call indexes.${index.name}.build(client)`;
