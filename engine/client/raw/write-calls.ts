/** What the senders of raw writes have in common. */
import type { TikvCall } from "../../protocol/services.ts";
import { ClientError } from "../errors.ts";
import { REPEATABLE, type SendOptions } from "../routing/send-options.ts";
import type { FencedWrite } from "../routing/write-fence.ts";

export type KeysMethod = "RawPut" | "RawDelete" | "RawBatchPut" | "RawBatchDelete";
export type KeysCall = Extract<TikvCall, { readonly method: KeysMethod }>;

/** Whether `write` has lost an attempt besides those that it inherited from `parent`. */
export const hasLostOwnAttempt = (write: FencedWrite, parent: FencedWrite | undefined): boolean =>
  write.lost.length > (parent?.lost.length ?? 0) ||
  write.hasUnrecordedLoss !== (parent?.hasUnrecordedLoss ?? false);

/** Whether the parts of `write` must inherit from it, and not only from `parent`. */
export const mustBeParent = (write: FencedWrite, parent: FencedWrite | undefined): boolean =>
  hasLostOwnAttempt(write, parent) || write.omitted !== parent?.omitted;

export const fencedOptions = (write: FencedWrite): SendOptions => ({
  timeoutMs: REPEATABLE.timeoutMs,
  repeatable: true,
  isFenced: true,
  write,
});

/** `error` is the field of a raw response, which is empty after a success. */
export function throwIfRefused(error: string): void {
  if (error !== "") throw new ClientError("refused", error);
}
