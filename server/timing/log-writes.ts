/** Times the writes of a node's Raft log. */
import type { DiskInput, WriteEffect } from "../../engine/storage/disk.ts";
import type { Histogram } from "../../runtime/metrics/histogram.ts";

/**
 * Returns the completion for `effect`, which is about to be performed. It ends by calling `done`.
 */
export function timingLogWrite(
  effect: WriteEffect,
  seconds: Histogram | undefined,
  done: (input: DiskInput) => void,
): (input: DiskInput) => void {
  if (seconds === undefined || effect.lane !== "log") return done;
  const begunMs = performance.now();
  return (input) => {
    seconds.observe((performance.now() - begunMs) / 1000);
    done(input);
  };
}
