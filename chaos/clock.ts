/**
 * A clock that leaves out suspensions of this process, as by Ctrl-Z or a laptop's sleep. The relays
 * stand still with the process, so that time is not the program's.
 *
 * A timer reads the time regularly, and a long gap between two readings is a suspension.
 */

const READ_EVERY_MS = 250;
/** A busy machine can delay a timer for a second or two. */
const LONG_GAP_MS = 5000;
/** After SIGCONT the process is known to have stood still, so a shorter gap counts too. */
const STOPPED_GAP_MS = 2 * READ_EVERY_MS;

const clock = {
  lastMs: performance.now(),
  lastWallMs: Date.now(),
  awakeMs: 0,
  suspendedMs: 0,
  /** The latest gap that may yet turn out to be a suspension, and when it ended. */
  doubtful: { gapMs: 0, endMs: 0 },
};

setInterval(read, READ_EVERY_MS).unref();
process.on("SIGCONT", () => {
  read();
  // Overdue timers run before a signal's handler, so the gap may have been read already.
  const { gapMs, endMs } = clock.doubtful;
  if (clock.lastMs - endMs < STOPPED_GAP_MS) clock.suspendedMs += gapMs;
  clock.doubtful = { gapMs: 0, endMs: 0 };
});

/** Monotonic. It leaves out each suspension of 5 s or more. */
export function awakeMs(): number {
  read();
  return clock.awakeMs;
}

/** The sum of all suspensions so far. */
export function suspendedMs(): number {
  read();
  return clock.suspendedMs;
}

function read(): void {
  const [nowMs, wallMs] = [performance.now(), Date.now()];
  const gapMs = nowMs - clock.lastMs;
  // The monotonic clock does not advance while the machine sleeps, but the wall clock does.
  const longerGapMs = Math.max(gapMs, wallMs - clock.lastWallMs);
  if (longerGapMs >= LONG_GAP_MS) clock.suspendedMs += longerGapMs;
  else {
    clock.awakeMs += gapMs;
    if (gapMs > STOPPED_GAP_MS) clock.doubtful = { gapMs, endMs: nowMs };
  }
  clock.lastMs = nowMs;
  clock.lastWallMs = wallMs;
}
