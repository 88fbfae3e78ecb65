/** Observations of typed calls, with the texts of their errors and warnings. */
import { inspect } from "node:util";
import type { Observation } from "../transcript.ts";
import { ids } from "./fields.ts";

/** Names the classes, and keeps the order of fields. */
export const shown = (value: unknown): string =>
  inspect(value, { depth: null, breakLength: Infinity, compact: true, maxArrayLength: null });

export const latin1 = (bytes: Uint8Array | undefined): string | undefined =>
  bytes && Buffer.from(bytes).toString("latin1");

/** Returns whether `run` has succeeded. */
export async function observe(
  observed: Observation[],
  call: string,
  run: () => unknown,
): Promise<boolean> {
  const result: string[] = [];
  ids.last = 100 * observed.length;
  const own = Object.getOwnPropertyDescriptor(process, "emitWarning")!;
  process.emitWarning = (warning: unknown) => void result.push(`warns: ${String(warning)}`);
  observed.push({ call, result });
  try {
    result.push(shown(await run()));
    return true;
  } catch (error) {
    const { reason, message, key } = error as Record<string, any>;
    // Other messages have timestamps.
    result.push(shown(reason === "conflict" ? reason : [reason, message, latin1(key)]));
    return false;
  } finally {
    Object.defineProperty(process, "emitWarning", own);
  }
}
