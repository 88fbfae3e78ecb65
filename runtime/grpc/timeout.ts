/** The `grpc-timeout` header: up to eight digits and a unit. */

const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 0.001,
  n: 0.000_001,
};

/** In milliseconds; a positive timeout is at least 1. Undefined if the text is malformed. */
export function parseTimeout(text: string): number | undefined {
  const digits = text.length - 1;
  const unitMs = UNIT_MS[text.charAt(digits)];
  if (unitMs === undefined || digits < 1 || digits > 8) return undefined;
  let count = 0;
  for (let i = 0; i < digits; i++) {
    const digit = text.charCodeAt(i) - 0x30;
    if (digit < 0 || digit > 9) return undefined;
    count = 10 * count + digit;
  }
  return Math.ceil(count * unitMs);
}

export function formatTimeout(ms: number): string {
  const whole = Math.max(1, Math.ceil(ms));
  if (whole < 100_000_000) return `${whole}m`;
  return `${Math.min(99_999_999, Math.ceil(whole / 1000))}S`;
}
