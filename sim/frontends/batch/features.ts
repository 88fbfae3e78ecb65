/** Counts and prints which drawn features happened, alone and in pairs. */
import { type Tally, pairsOf } from "./tally.ts";
import { type FeatureUses, SWARM_FEATURES } from "../../runs/swarm-features.ts";
import { formatTable } from "./table.ts";

/** The table of a batch or campaign, from the counts of its runs. */
export function featuresText(tally: Tally): string {
  const sum = new Map<string, number>();
  for (const [name, runs] of tally) sum.set(name, (sum.get(name) ?? 0) + runs);
  const count = (name: string, use: string): number => sum.get(`feature/${name}/${use}`) ?? 0;
  const on = (name: string): number => count(name, "unused") + count(name, "happened");
  const names = SWARM_FEATURES.filter((name) => on(name) + count(name, "off") > 0);
  // Journals of earlier releases have some pairs in the other order.
  const runsOf = (pair: string): number =>
    count(pair, "happened") + count(pair.split(" + ").reverse().join(" + "), "happened");
  const pairs = pairsOf(names).toSorted((a, b) => runsOf(a) - runsOf(b));
  const [rarest] = pairs;
  if (rarest === undefined) return "";
  const rows = names.map((name) => [name, count(name, "off"), on(name), count(name, "happened")]);
  const met = pairs.filter((pair) => runsOf(pair) > 0).length;
  const neverMet = names.flatMap((first, i) => {
    const others = names.slice(i + 1).filter((one) => runsOf(`${first} + ${one}`) === 0);
    return others.length === 0 ? [] : `never met: ${first} + ${others.join(", ")}\n`;
  });
  return (
    formatTable(["feature", "runs off", "runs on", "happened"], rows) +
    `${met} of ${pairs.length} pairs of features happened in one run; ` +
    `rarest: ${rarest} (${runsOf(rarest)})\n${neverMet.join("")}\n`
  );
}

/** The line of a single run. */
export function featuresLine(uses: FeatureUses): string {
  const all = Object.entries(uses);
  const on = all
    .filter(([, use]) => use !== "off")
    .map(([name, use]) => (use === "unused" ? `${name} (did not happen)` : name));
  return all.length === 0 ? "" : `features of this seed: ${on.join(", ") || "none"}\n`;
}
