/** A timer for the answer of a peer, which does not blame the peer when this process was busy. */

/** A timer that fires later than this shows that the event loop was blocked. */
const LATE_MS = 100;
/** A process that is always busy must still notice a dead peer. */
const MAX_EXTENSIONS = 3;
const EXTENSION_MS = 1000;

/**
 * Calls `expire` after `ms`. Node runs timers before it reads sockets, so after a long task the
 * answer may be unread, or the request unsent. The timer is then extended. The result cancels it.
 */
export function startPeerTimer(ms: number, expire: () => void): () => void {
  let timer: NodeJS.Timeout;
  const start = (delayMs: number, extensions: number): void => {
    const dueMs = performance.now() + delayMs;
    timer = setTimeout(() => {
      if (performance.now() - dueMs < LATE_MS || extensions === MAX_EXTENSIONS) expire();
      else start(EXTENSION_MS, extensions + 1);
    }, delayMs).unref();
  };
  start(ms, 0);
  return () => clearTimeout(timer);
}
