/** Counts and prints which drawn features happened, alone and in pairs. */
import { type Tally, pairsOf } from "./tally.ts";
import type { FeatureUses } from "../swarm-features.ts";
import { formatTable } from "./table.ts";
import { SWARM_FEATURES } from "../feature-names.ts";

/** The table of a batch or campaign, from the counts of its runs. */
export function featuresText(tally: Tally): string {
  const sum = new Map<string, number>();
  for (const [name, runs] of tally) sum.set(name, (sum.get(name) ?? 0) + runs);
  const count = (name: string, use: string): number => sum.get(`feature/${name}/${use}`) ?? 0;
  const on = (name: string): number => count(name, "unused") + count(name, "happened");
  const names = SWARM_FEATURES.filter((name) => on(name) + count(name, "off") > 0);
  const pairs = pairsOf(names).toSorted((a, b) => count(a, "happened") - count(b, "happened"));
  const [rarest] = pairs;
  if (rarest === undefined) return "";
  const rows = names.map((name) => [name, count(name, "off"), on(name), count(name, "happened")]);
  const met = pairs.filter((pair) => count(pair, "happened") > 0).length;
  const neverMet = names.flatMap((first, i) => {
    const others = names.slice(i + 1).filter((one) => count(`${first} + ${one}`, "happened") === 0);
    return others.length === 0 ? [] : `never met: ${first} + ${others.join(", ")}\n`;
  });
  return (
    formatTable(["feature", "runs off", "runs on", "happened"], rows) +
    `${met} of ${pairs.length} pairs of features happened in one run; ` +
    `rarest: ${rarest} (${count(rarest, "happened")})\n${neverMet.join("")}\n`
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
