import { setTimeout as sleep } from "node:timers/promises";

/** Waits for a condition, for up to a minute. */
export async function eventually(
  what: string,
  holds: () => boolean | Promise<boolean>,
): Promise<void> {
  const deadline = Date.now() + 60_000;
  for (let pauseMs = 2; !(await holds()); pauseMs = Math.min(200, 2 * pauseMs)) {
    if (Date.now() > deadline) throw new Error(`timed out waiting for: ${what}`);
    await sleep(pauseMs);
  }
}
