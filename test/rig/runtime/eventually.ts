import { setTimeout as sleep } from "node:timers/promises";

/** Waits for a condition, by default for up to a minute. */
export async function eventually(
  what: string,
  holds: () => boolean | Promise<boolean>,
  withinMs = 60_000,
): Promise<void> {
  const deadline = Date.now() + withinMs;
  for (let pauseMs = 2; !(await holds()); pauseMs = Math.min(200, 2 * pauseMs)) {
    if (Date.now() > deadline) throw new Error(`timed out waiting for: ${what}`);
    await sleep(pauseMs);
  }
}
