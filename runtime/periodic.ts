/**
 * One timer for the periodic checks of a thread. Waking an idle node costs more than such a check,
 * so they share their wake-ups. The timer does not keep the process alive.
 */
import { assert } from "../engine/base/assert.ts";

const GRAIN_MS = 500;

const checks = new Set<() => void>();
let timer: NodeJS.Timeout | undefined;

/** Returns a function that stops the calls. The first one can come up to half a second early. */
export function every(periodMs: number, run: () => void): () => void {
  assert(periodMs > 0 && periodMs % GRAIN_MS === 0, "a period is a multiple of the timer's");
  let elapsedMs = 0;
  const check = (): void => {
    elapsedMs += GRAIN_MS;
    if (elapsedMs % periodMs === 0) run();
  };
  if (checks.size === 0)
    timer = setInterval(() => checks.forEach((one) => one()), GRAIN_MS).unref();
  checks.add(check);
  return () => {
    if (checks.delete(check) && checks.size === 0) clearInterval(timer);
  };
}
