/** Reads durations in the notation of TiKV's and PD's files, wherever a user writes one. */

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/**
 * The milliseconds of a text such as `250us`, `2.5s` or `1m30s`, not rounded. Undefined for any
 * other text, also for a bare number, whose unit would be a guess.
 */
export function parseDurationMs(text: string): number | undefined {
  let [totalMs, length] = [0, 0];
  for (const [term, number, unit] of text.matchAll(/\s*(\d*\.?\d+)\s*([nuµm]?s|m|h|d)\s*/gy)) {
    totalMs += Number(number) * UNIT_MS[unit!]!;
    length += term.length;
  }
  return length > 0 && length === text.length ? totalMs : undefined;
}
