/** A whole run at a glance. */
import type { MessageColumns } from "./timeline.ts";

/** How many messages set out when, and how many of them were lost on their way. */
export interface Overview {
  readonly bins: Uint32Array;
  readonly lost: Uint32Array;
  /** In the fullest bin; at least 1. */
  readonly most: number;
}

const BINS = 400;

export function overviewOf(
  { sentUs, delayUs }: Pick<MessageColumns, "sentUs" | "delayUs">,
  endUs: number,
): Overview {
  const bins = new Uint32Array(BINS);
  const lost = new Uint32Array(BINS);
  const scale = BINS / Math.max(1, endUs);
  for (let row = 0; row < sentUs.length; row++) {
    const bin = Math.min(BINS - 1, Math.floor((sentUs[row] as number) * scale));
    bins[bin] = (bins[bin] as number) + 1;
    if ((delayUs[row] as number) < 0) lost[bin] = (lost[bin] as number) + 1;
  }
  return { bins, lost, most: bins.reduce((most, count) => Math.max(most, count), 1) };
}
