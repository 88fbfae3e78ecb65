/** Logs rejected connections at a bounded rate: clients that reconnect must not fill the disk. */
import type { Logger } from "../log.ts";

const LINES = 10;
const PERIOD_MS = 10_000;

export function rejectionLog(logger: Logger): (reason: string, remote: string) => void {
  let periodEnd = 0;
  let count = 0;
  return (reason, remote) => {
    const now = performance.now();
    const suppressed = count > LINES ? { suppressed: count - LINES } : {};
    if (now >= periodEnd) [periodEnd, count] = [now + PERIOD_MS, 0];
    count += 1;
    if (count <= LINES)
      logger.log("warn", "closed a connection", { reason, remote, ...suppressed });
  };
}
