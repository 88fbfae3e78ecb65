/** Numbers, sizes, times and key ranges as text. */
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export const count = (value: number): string =>
  value.toLocaleString("en", { maximumFractionDigits: value < 1 ? 2 : Number(value < 10) });

export const plural = (value: number, noun: string): string =>
  `${count(value)} ${noun}${value === 1 ? "" : "s"}`;

export function bytes(value: number): string {
  const unit = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, value)) / 10));
  return `${count(value / 1024 ** unit)} ${UNITS[unit]}`;
}

/** The size of `parts` regions or replicas, of which `unmeasured` have reported none. */
export function partialBytes(value: number, unmeasured: number, parts: number): string {
  // An empty region reports one byte, because 0 stands for an unknown size.
  if (unmeasured === 0) return bytes(value <= parts ? 0 : value);
  return unmeasured === parts ? "unknown" : `≥ ${bytes(value)}`;
}

/** Cuts the middle out of a text that has more than `length` characters. */
export function shortened(text: string, length: number): string {
  const characters = Array.from(new Intl.Segmenter().segment(text), ({ segment }) => segment);
  if (characters.length <= length) return text;
  const half = Math.max(1, Math.floor((length - 1) / 2));
  return [...characters.slice(0, half), "…", ...characters.slice(-half)].join("");
}

export const rate = (value: number): string => `${count(value)}/s`;
export const byteRate = (value: number): string => `${bytes(value)}/s`;

export function age(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

/** Formats a time in the reader's time zone. */
export const clock = (ms: number): string => new Date(ms).toLocaleTimeString("en-GB");
