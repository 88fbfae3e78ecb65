/** Judges Rutile's transcripts by those of TiKV, and counts requests and differences. */
import type { Cause } from "./causes/cause.ts";
import { causeOf } from "./causes/index.ts";
import { type Difference, differencesOf, signatureOf } from "./differences.ts";
import { show, type Step, type Transcript } from "./steps.ts";

/** One request, with the differences of its replies. */
export interface Judged {
  readonly causes: ReadonlySet<Cause>;
  readonly unexplained: readonly Difference[];
}

/** These steps are no requests, or have their reply in a later step. */
const isSilent = (step: Step): boolean =>
  step.kind === "pause" ||
  step.kind === "border" ||
  (step.kind === "store" && step.isBackground === true);

/**
 * A generated case is judged only up to a difference after which the two systems may hold other
 * data. The steps of a fixed case are written so that they do not depend on such a difference.
 */
export function judge(tikv: Transcript, rutile: Transcript): Judged[] {
  const judged: Judged[] = [];
  for (const [i, exchange] of tikv.exchanges.entries()) {
    if (isSilent(exchange.step)) continue;
    const causes = new Set<Cause>();
    const unexplained: Difference[] = [];
    for (const difference of differencesOf(
      tikv.exchanges.slice(0, i),
      exchange,
      rutile.exchanges[i]!.reply,
    )) {
      const cause = causeOf(difference);
      if (cause === undefined) unexplained.push(difference);
      else causes.add(cause);
    }
    judged.push({ causes, unexplained });
    const mayDiverge =
      unexplained.length > 0 || causes.values().some(({ changesData }) => changesData);
    if (tikv.isGenerated && mayDiverge) break;
  }
  return judged;
}

/** The difference, and for a generated case the steps that lead to it. */
export function describe(difference: Difference, withEarlier: boolean): string {
  const { step, replies, earlier, tikv, rutile } = difference;
  const call = (one: Step): string =>
    one.kind === "store" ? `${one.method} ${show(one.request)}` : show(one);
  const isLong = step.kind === "http" || step.kind === "pd-ctl";
  const [left, right] =
    isLong && difference.path !== "status" ? [tikv, rutile] : [replies.tikv, replies.rutile];
  const lines = [
    ...(withEarlier ? earlier.map((one) => `${call(one.step)} -> ${show(one.reply)}`) : []),
    ...(isLong ? [] : [call(step)]),
    `TiKV:   ${show(left)}`,
    `Rutile: ${show(right)}`,
  ];
  return [`* ${signatureOf(difference)}`, ...lines.map((line) => `    ${line.slice(0, 700)}`)].join(
    "\n",
  );
}

export class Totals {
  /** The number of replies that each cause explains. */
  readonly causes: Map<string, number> = new Map();
  /** The number of differences without a cause, by signature. */
  readonly unexplained: Map<string, number> = new Map();
  readonly #parts = new Map<string, { compared: number; equal: number }>();

  /** Returns the first unexplained difference of each request that has a new signature. */
  add(part: string, requests: readonly Judged[]): Difference[] {
    const counts = this.#parts.getOrInsert(part, { compared: 0, equal: 0 });
    const fresh: Difference[] = [];
    for (const { causes, unexplained } of requests) {
      counts.compared += 1;
      if (causes.size + unexplained.length === 0) counts.equal += 1;
      for (const { name } of causes) increment(this.causes, name);
      const found = unexplained.filter(
        (one) => increment(this.unexplained, signatureOf(one)) === 1,
      );
      fresh.push(...found.slice(0, 1));
    }
    return fresh;
  }

  get isEmpty(): boolean {
    return this.#parts.size === 0;
  }

  toString(): string {
    const row = (name: string, ...numbers: (number | string)[]): string =>
      `${numbers.map((number) => String(number).padStart(9)).join("")}  ${name}`;
    const parts = [...this.#parts];
    const sum = (field: "compared" | "equal"): number =>
      parts.reduce((total, [, counts]) => total + counts[field], 0);
    const byCount = (counts: Map<string, number>): string[] =>
      [...counts].sort(([, a], [, b]) => b - a).map(([name, count]) => row(name, count));
    return [
      row("part", "requests", "equal"),
      ...parts.map(([part, { compared, equal }]) => row(part, compared, equal)),
      row("in all", sum("compared"), sum("equal")),
      row("cause", "replies"),
      ...byCount(this.causes),
      row("differences without a cause", this.unexplained.size),
      ...byCount(this.unexplained),
    ].join("\n");
  }
}

function increment(counts: Map<string, number>, name: string): number {
  const count = (counts.get(name) ?? 0) + 1;
  counts.set(name, count);
  return count;
}
