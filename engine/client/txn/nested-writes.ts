/**
 * A write on the client from inside a transaction's function would commit on its own. It would
 * survive a rollback, happen again in each attempt, and could wait for the transaction's own locks.
 * So it is refused, unless it asks for that with `separate`.
 */
import { isObject } from "../arguments.ts";
import { ClientError } from "../errors.ts";
import type { Ports } from "../ports.ts";

/** Whether a function of one of `client`'s transactions makes this call, without `separate`. */
export const isNested = ({ observer }: Ports, client: object, options: unknown): boolean =>
  observer?.bodies?.isInside(client) === true &&
  !(isObject(options) && options["separate"] === true);

export const nestedWrite = (): ClientError =>
  new ClientError(
    "misuse",
    "a write on the client inside a transaction's function would not be part of that transaction: use the function's transaction in place of the client, or pass { separate: true } to commit the write on its own",
  );
