/**
 * Decides which requests have a fault: by a seed or by a schedule.
 *
 * A fault costs real time, from 40 ms for a rollback to seconds for a killed store, and the relay
 * does not know how many requests are still to come. A budget for the run would be used up by
 * whatever comes first. So each request has an allowance of its own, in milliseconds, and no fault
 * takes anything from a later request. The allowance is the sum of four parts:
 *
 * - A steady part, which is equal for the first hundred requests. It then falls, so that the
 *   time of all faults grows only with the logarithm of the number of requests.
 * - A share of the time that the program has spent since its previous request, for long runs.
 * - An opening for the first few requests, so that a short program meets costly faults too.
 * - A bonus for the first requests of a new sort (`traffic/sorts.ts`). Every request saves as much
 *   as its steady part. A new sort gets the savings, and half of that stays for the next new sort,
 *   because a new part of a program has several. So a refund after a hundred orders gets a large
 *   bonus, while a fixture in which every key looks new gets small ones.
 *
 * A draw first picks one of the choices that the request can have. It accepts that with the chance
 * `allowance / cost`, so that the expected delay is the allowance. A retry has a much lower chance,
 * so that retry loops end.
 */
import { assert } from "../../engine/base/assert.ts";
import { baseOf, decisionsOf, seededDraws } from "../../sim/base/decisions/decisions.ts";
import * as randoms from "../../sim/base/random.ts";
import { retryDivisor } from "../../sim/frontends/proptest/calls/rates.ts";
import { kindsAt, softened } from "./absorbed.ts";
import { cutCostMs } from "./acts/repeats.ts";
import { CATALOG, type Choice, type Kind } from "./catalog.ts";
import { choiceOf, type Fault, weightAt } from "./choices.ts";
import type { Mix } from "./kinds.ts";
import { remember } from "../bounded.ts";
import type { Overlaps } from "./traffic/overlaps.ts";
import { sortsOf } from "./traffic/sorts.ts";
import type { Position, Target } from "./traffic/targets.ts";

/** A request of the program, and the state of the run when it arrives. */
export interface Place extends Position {
  readonly target: Target;
  /** The time that the program has had without faults. */
  readonly ownMs: number;
  /** The number of faults that this request may be a retry after. */
  readonly earlier: number;
  readonly overlaps: Pick<Overlaps, "isConcurrent" | "holdMs">;
  /** False while another fault excludes this kind. */
  readonly allows: (kind: Kind) => boolean;
}

/** Has state, so each run needs its own. */
export type Draw = (place: Place) => Fault | undefined;

interface Option {
  readonly kind: Kind;
  readonly choice: Choice;
  readonly weight: number;
  readonly costMs: number;
}

const STEADY_MS = 20;
const STEADY_REQUESTS = 100;
const TIME_SHARE = 1 / 4;
/** The opening of the first request, and the factor from each request to the next. */
const OPENING_MS = 1200;
const OPENING_DECAY = 0.7;
/** The bonus pays for a whole hold at most. */
const MAX_BONUS_MS = 1500;
/** So many requests of a new sort get its bonus: the first all, the second a quarter, and so on. */
const NEW_REQUESTS = 3;
/** Even the cheapest fault spares some requests, because a bug may need one call to succeed. */
const MAX_CHANCE = 0.5;
const MAX_CHANCE_IF_NEW = 0.9;
/** A run has one fault that costs more than this, and another after each `SLOW_EVERY_MS`. */
const SLOW_MS = 10_000;
const SLOW_EVERY_MS = 120_000;
/** In so many rounds, which are the default seeds, `store-error` replaces the slow faults. */
const QUICK_ROUNDS = 2;
/**
 * After the first round, a seed may spare so many requests. Its opening then lies later, and a
 * suite that ends at its first error gets further.
 */
const SPARED = [0, 0, 0, 0, 0, 3, 10, 25, 50, 80];

/** The number of requests at the start of a run that get no fault. */
export const sparedBy = (seed: number, { round }: Mix): number =>
  round === 0 ? 0 : randoms.pick(seededDraws(decisionsOf(`chaos/${seed}`), "spared"), SPARED);

export function drawing(seed: number, mix: Mix, spared: number = sparedBy(seed, mix)): Draw {
  const decisions = decisionsOf(`chaos/${seed}`);
  const allowances = new Allowances(spared);
  const random = randoms.quickRandom();
  const hasSlow = mix.round >= QUICK_ROUNDS || !mix.kinds.includes("store-error");
  let nextSlowMs = 0;
  let hasDrawn = false;
  return (place) => {
    const { site, number, key, keyNumber, ownMs, earlier, allows } = place;
    const options = optionsAt(place, kindsAt(place.target, mix)).filter(
      ({ costMs }) =>
        costMs <= SLOW_MS ||
        (ownMs >= nextSlowMs && (hasSlow || place.target.exchange.client !== "go")),
    );
    if (options.length === 0) return undefined;
    const { ms, isNew } = allowances.next(place);
    random.reseed(baseOf(decisions, `fault/${site}`), number);
    const option = pickOption(
      random,
      options.filter(({ kind }) => allows(kind)),
    );
    if (option === undefined) return undefined;
    const { kind, choice, costMs } = option;
    // A run without any fault tests nothing, so its first fault counts as affordable.
    const affordable = ms / (hasDrawn ? costMs : Math.min(costMs, OPENING_MS));
    const best = Math.max(...options.map(({ weight }) => weight));
    const full = best * Math.min(affordable, isNew ? MAX_CHANCE_IF_NEW : MAX_CHANCE);
    const chance = full / (CATALOG[kind].isHarmless === true ? 1 : retryDivisor(earlier));
    assert(chance >= 0 && chance < 1, "every request has a chance to pass");
    if (random() >= chance) return undefined;
    hasDrawn = true;
    if (costMs > SLOW_MS) nextSlowMs = ownMs + SLOW_EVERY_MS;
    const { moment, variant, seconds = [0] } = choice;
    const fault = { kind, site, number, key, keyNumber, moment, variant };
    return softened({ ...fault, seconds: randoms.pick(random, seconds) }, place.target, mix);
  };
}

/**
 * Retries and timing change the counts of a site, and so does shrinking. So a fault acts at its key
 * if that recurs, and else at its count. It waits for the next request that can have it.
 */
export function replaying(faults: readonly Fault[]): Draw {
  const left = [...faults];
  /** The sites at which a saved key has recurred. */
  const recurring = new Set<string>();
  return ({ site, number, key, keyNumber, target, allows }) => {
    const canAct = (one: Fault): boolean =>
      one.site === site && allows(one.kind) && choiceOf(one, target) !== undefined;
    if (left.some((one) => one.site === site && one.key === key)) recurring.add(site);
    const isDue = (one: Fault): boolean =>
      number >= (recurring.has(site) && one.key !== undefined ? overdueAt(one) : one.number);
    const atKey = left.findIndex(
      (one) => one.key === key && (one.keyNumber ?? 1) <= keyNumber && canAct(one),
    );
    const index = atKey >= 0 ? atKey : left.findIndex((one) => isDue(one) && canAct(one));
    return index < 0 ? undefined : { ...left.splice(index, 1)[0]!, number, key, keyNumber };
  };
}

/**
 * Where other keys recur, a fault waits for its own key for a quarter longer, and a few requests.
 */
const overdueAt = ({ number }: Fault): number => 1.25 * number + 3;

/** The choices that a request can have. */
function optionsAt({ target, overlaps }: Place, kinds: readonly Kind[]): readonly Option[] {
  const costOf = ({ costMs, variant }: Choice): number => {
    if (costMs === "cut") return cutCostMs(target);
    if (costMs === "hold") return overlaps.holdMs(variant);
    return typeof costMs === "number" ? costMs : costMs[target.exchange.client];
  };
  return kinds.flatMap((kind) => {
    // Beside some of the kinds that it replaces, a kind keeps to the calls that those would fail.
    const { choices } = CATALOG[kind];
    const replacing = choices.filter(({ replaces }) => kinds.some((one) => one === replaces));
    return (replacing.length > 0 ? replacing : choices)
      .map((choice) => ({ kind, choice, weight: weightAt(choice, target), costMs: costOf(choice) }))
      .filter(({ weight }) => weight > 0);
  });
}

/** A kind with many choices is no more likely than another. */
function pickOption(random: randoms.Random, options: readonly Option[]): Option | undefined {
  if (options.length === 0) return undefined;
  const weighted = options.map((option) => {
    const choices = options.filter(({ kind }) => kind === option.kind).length;
    return [Math.ceil((randoms.CERTAIN * option.weight) / choices), option] as const;
  });
  return randoms.pickWeighted(random, weighted);
}

/** Mutable. The sorts of one level, and the savings for its next new sort. */
interface Level {
  readonly sorts: Map<string, { readonly bonusMs: number; requests: number }>;
  savedMs: number;
}

/** Gives an allowance to each request that can have a fault. */
class Allowances {
  readonly #spared: number;
  readonly #levels: Level[] = [];
  #requests = 0;
  #lastMs: number | undefined;

  constructor(spared: number) {
    this.#spared = spared;
  }

  next({ target, keyNumber, overlaps, ownMs }: Place): {
    readonly ms: number;
    readonly isNew: boolean;
  } {
    this.#requests += 1;
    const steadyMs = STEADY_MS * Math.min(1, STEADY_REQUESTS / this.#requests);
    const shareMs = TIME_SHARE * Math.max(0, ownMs - (this.#lastMs ?? ownMs));
    this.#lastMs = ownMs;
    const bonuses = sortsOf(target, {
      isConcurrent: overlaps.isConcurrent,
      isKnownKey: keyNumber > 1,
    }).map((sorts, i) =>
      bonusOf((this.#levels[i] ??= { sorts: new Map(), savedMs: 0 }), sorts, steadyMs),
    );
    const bonusMs = Math.max(...bonuses);
    const position = this.#requests - this.#spared;
    if (position <= 0) return { ms: 0, isNew: false };
    const openingMs = OPENING_MS * OPENING_DECAY ** (position - 1);
    // In a fixture whose keys all look new, the bonus approaches twice the steady part.
    const isNew = bonusMs > 2 * steadyMs || position <= NEW_REQUESTS;
    return { ms: steadyMs + shareMs + openingMs + bonusMs, isNew };
  }
}

function bonusOf(level: Level, sorts: readonly string[], steadyMs: number): number {
  level.savedMs += steadyMs;
  const savedMs = level.savedMs;
  const bonusMs = Math.min(savedMs, MAX_BONUS_MS);
  const bonuses = sorts.map((name) => {
    let sort = level.sorts.get(name);
    if (sort === undefined) {
      sort = remember(level.sorts, name, { bonusMs, requests: 0 });
      level.savedMs = savedMs - bonusMs / 2;
    }
    sort.requests += 1;
    return sort.requests <= NEW_REQUESTS ? sort.bonusMs / sort.requests ** 2 : 0;
  });
  return Math.max(...bonuses);
}
