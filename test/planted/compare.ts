/** The comparison of strategies, from the races that they have run: tables in Markdown. */
import type { Hunted } from "./hunt.ts";
import type { Race } from "./record.ts";
import { secondsOf } from "./report.ts";
import { BASE, EQUAL_SECONDS, STRATEGIES } from "./strategies.ts";

export function comparisonOf(races: readonly Race[]): string {
  if (races.length === 0) return "Nothing has been measured yet.";
  return [
    `| strategy | caught within ${EQUAL_SECONDS} s | quicker than ${BASE} | slower | times as long | by chance |`,
    "| --- | ---: | ---: | ---: | ---: | ---: |",
    ...STRATEGIES.map((name, place) => strategyLine(name, place, races)),
  ].join("\n");
}

/** What a strategy has made of each race. */
const huntsOf = (races: readonly Race[], place: number): readonly Hunted[] =>
  races.map(({ hunts }) => hunts[place] as Hunted);

const catchesOf = (hunts: readonly Hunted[]): number =>
  hunts.filter(({ caught }) => caught !== undefined).length;

/**
 * In how many races a strategy was the quicker one, and the geometric mean of how many times as
 * long it took. Who has not caught the bug counts with the whole of its time, so a mean says less
 * than there is where many are not caught.
 */
function strategyLine(name: string, place: number, races: readonly Race[]): string {
  const own = huntsOf(races, place);
  const caught = `${catchesOf(own)} of ${races.length}`;
  if (name === BASE) return `| ${name} | ${caught} | | | 1 | |`;
  const others = huntsOf(races, STRATEGIES.indexOf(BASE));
  const ratios = own.map((hunt, i) => ratioOf(hunt, others[i] as Hunted));
  const quicker = ratios.filter((ratio) => ratio < 1).length;
  const slower = ratios.filter((ratio) => ratio > 1).length;
  const mean = Math.exp(ratios.reduce((sum, ratio) => sum + Math.log(ratio), 0) / races.length);
  const chance = signTest(quicker, slower);
  return `| ${name} | ${caught} | ${quicker} | ${slower} | ${mean.toFixed(2)} | ${chance.toFixed(2)} |`;
}

/** How many times as long as `other` a hunt took. Whoever took as many seeds was as quick. */
function ratioOf(own: Hunted, other: Hunted): number {
  if (own.caught !== undefined && other.caught !== undefined && own.seeds === other.seeds) return 1;
  const [one, two] = [own, other].map((hunt) => Math.min(secondsOf(hunt), EQUAL_SECONDS));
  return (one as number) / (two as number);
}

/** How likely so uneven a split is, or a more uneven one, if either were as good (two-sided). */
export function signTest(quicker: number, slower: number): number {
  const of = quicker + slower;
  const least = Math.min(quicker, slower);
  let ways = 1;
  let sum = 0;
  for (let k = 0; k <= least; k++) {
    sum += ways;
    ways = (ways * (of - k)) / (k + 1);
  }
  return Math.min(1, (2 * sum) / 2 ** of);
}
