/**
 * One timer for the periodic checks of a thread. Waking an idle node costs more than such a check,
 * so they share their wake-ups. The timer does not keep the process alive.
 */
import { assert } from "../engine/base/assert.ts";

const GRAIN_MS = 500;

const checks = new Set<(passedMs: number) => void>();
let timer: NodeJS.Timeout | undefined;

/**
 * Returns a function that stops the calls. The first one can come up to half a second early. After
 * a pause of the thread that is longer than the period, one call follows at once.
 */
export function every(periodMs: number, run: () => void): () => void {
  assert(periodMs > 0 && periodMs % GRAIN_MS === 0, "a period is a multiple of the timer's");
  let elapsedMs = 0;
  const check = (passedMs: number): void => {
    elapsedMs += passedMs;
    if (elapsedMs < periodMs) return;
    elapsedMs = 0;
    run();
  };
  if (checks.size === 0) timer = startTimer();
  checks.add(check);
  return () => {
    if (checks.delete(check) && checks.size === 0) clearInterval(timer);
  };
}

function startTimer(): NodeJS.Timeout {
  let lastMs = performance.now();
  return setInterval(() => {
    const nowMs = performance.now();
    const passedMs = GRAIN_MS * Math.max(Math.floor((nowMs - lastMs) / GRAIN_MS), 1);
    lastMs = nowMs;
    for (const check of checks) check(passedMs);
  }, GRAIN_MS).unref();
}
