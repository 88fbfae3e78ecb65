/**
 * Buggify sites (after FoundationDB): places where a driver may, within its contract, treat the
 * engine as it hardly ever does. A seed makes some sites live, and a live site fires at some of its
 * chances. They lie around `step`, so the engine has no code for them.
 */
import { seededDraws, settle, type Decisions } from "../base/decisions/decisions.ts";
import type { Machine, World } from "./world.ts";
import { chance, pick, type Random } from "../base/random.ts";
import { type PerRun, perRun } from "./run-state.ts";

export const SITES = [
  /** A step gets the first of the inputs that wait, and the next step the others. */
  "single_input",
  /** A step is delayed, and then gets all accumulated inputs. */
  "late_step",
  /** A step ends with a tick that was not due. */
  "early_tick",
  /** A store's table cache is cleared. */
  "cold_cache",
  /** A server is told that another cannot be reached, though its message is on the way. */
  "false_unreachable",
  /** PD has executed a store's request, but the store gets an error. */
  "lost_answer",
  /** After one of its heartbeats a store is stopped cleanly, and restarted. */
  "clean_stop",
] as const;

export type Site = (typeof SITES)[number];

/** The sites that are live in a run. */
export const liveSites: PerRun<Map<Site, LiveSite>> = perRun(() => new Map());

interface LiveSite {
  /** At how many of a million chances it fires. */
  readonly rate: number;
  /** One generator per node, so that one server's draws do not shift another's. */
  readonly draws: Map<number, Random>;
}

/** The probability that a site is live, in millionths, and its possible rates. */
const LIVE = 250_000;
const RATES: readonly number[] = [10_000, 50_000, 250_000];

/** Each live site is a setting `buggify/SITE` with its rate, which a schedule can store. */
export function drawSites(
  decisions: Decisions,
  { buggify: isBuggified = false }: { readonly buggify?: boolean },
): ReadonlyMap<Site, LiveSite> {
  const live = new Map<Site, LiveSite>();
  for (const site of SITES) {
    const random = seededDraws(decisions, `knob/buggify/${site}`);
    const drawn = isBuggified && chance(random, LIVE) ? pick(random, RATES) : 0;
    const rate = settle(decisions, `buggify/${site}`, drawn, 0);
    if (rate > 0) live.set(site, { rate, draws: new Map() });
  }
  return live;
}

/** Whether `site` fires this time. None does once the faults have ended. */
export function buggify(world: World, { node, name }: Machine, site: Site): boolean {
  const live = liveSites(world).get(site);
  if (live === undefined || world.phase !== "safety") return false;
  const random = live.draws.getOrInsertComputed(node, () =>
    seededDraws(world.decisions, `buggify/${site}/${name}`),
  );
  return chance(random, live.rate);
}
