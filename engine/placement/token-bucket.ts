/**
 * The token bucket of one resource group, shared by all TiDB servers. What the bucket lacks is lent
 * from its future refill, and the client spreads a loan over the time that repays the whole debt.
 */
import type {
  Consumption,
  GrantedTokens,
  TokenLimitSettings,
} from "../protocol/gen/resource_manager.ts";

export interface Bucket {
  /** Negative while in debt. */
  readonly tokens: number;
  readonly atMs: number;
}

/** The leader's state of a group. */
export interface GroupUsage {
  /** The revision of the settings that the bucket was filled under. */
  readonly revision: number;
  readonly bucket: Bucket | undefined;
  readonly consumed: Consumption;
}

export interface Demand {
  readonly wanted: number;
  readonly periodMs: number;
  /** The client has consumed nothing since its last request. */
  readonly isIdle?: boolean;
}

export const UNLIMITED_BURST = -1n;
const MODERATED_BURST = -2n;
const MODERATED_EXTRA_RATE = 10_000;
const MAX_DEBT_PERIODS = 4;

export function acquire(
  bucket: Bucket | undefined,
  settings: TokenLimitSettings,
  { wanted, periodMs, isIdle }: Demand,
  nowMs: number,
): { readonly bucket: Bucket | undefined; readonly grant: GrantedTokens } {
  const isModerated = settings.burstLimit === MODERATED_BURST;
  const rate = Number(settings.fillRate) + (isModerated ? MODERATED_EXTRA_RATE : 0);
  const burstLimit = isModerated
    ? BigInt(Math.min(rate, Number.MAX_SAFE_INTEGER))
    : settings.burstLimit;
  const grantOf = (tokens: number, trickleTimeMs: number, fillRate = 0n): GrantedTokens => ({
    bucket: { settings: { fillRate, burstLimit, maxTokens: 0 }, tokens },
    trickleTimeMs,
  });
  if (burstLimit < 0n) return { bucket: undefined, grant: grantOf(wanted, 0) };
  if (rate === 0) return { bucket: undefined, grant: grantOf(0, periodMs) };
  const refilled = bucket ? bucket.tokens + (rate * (nowMs - bucket.atMs)) / 1000 : rate;
  const available = burstLimit === 0n ? refilled : Math.min(refilled, Number(burstLimit));
  const perPeriod = (rate * periodMs) / 1000;
  // Half of the remaining credit, so that some is left for the next client.
  const credit = Math.max(0, MAX_DEBT_PERIODS * perPeriod + Math.min(available, 0)) / 2;
  const granted = Math.min(wanted, Math.max(available, 0) + Math.min(perPeriod, credit));
  const tokens = available - granted;
  const trickleMs = tokens < 0 ? Math.max(periodMs, Math.ceil((-tokens / rate) * 1000)) : 0;
  // A client asks by its past consumption. Without a rate of its own, one that is blocked by a
  // request larger than its tokens would never get enough.
  const fillRate = isIdle === true && tokens >= 0 ? settings.fillRate : 0n;
  return { bucket: { tokens, atMs: nowMs }, grant: grantOf(granted, trickleMs, fillRate) };
}
