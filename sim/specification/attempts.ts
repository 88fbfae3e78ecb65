/** How often `transaction` may run its body. */
import type { Claim, History } from "./history.ts";
import { has } from "./rivals.ts";

export const DEFAULT_ATTEMPTS = 16;
const MAX_ATTEMPTS = 128;

/** Without the option `attempts`, each key of a conflict but the first allows one more run. */
export function mayRun(
  runs: number,
  attempts: number | undefined,
  claim: Claim,
  history: History,
): boolean {
  if (runs <= (attempts ?? DEFAULT_ATTEMPTS)) return true;
  if (attempts !== undefined || runs > MAX_ATTEMPTS) return false;
  const written = new Set([...history.claims.flatMap(({ keys }) => [...keys]), ...history.foreign]);
  return runs < DEFAULT_ATTEMPTS + [...written].filter((key) => has(claim, key)).length;
}
