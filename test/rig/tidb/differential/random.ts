/** Seeded choices. */
import seedrandom from "seedrandom";

export interface Random {
  readonly below: (bound: number) => number;
  readonly percent: (chance: number) => boolean;
  readonly pick: <T>(items: readonly T[]) => T;
}

export function seeded(...seed: (string | number)[]): Random {
  const next = seedrandom.alea(seed.join("/"));
  const below = (bound: number): number => Math.floor(next() * bound);
  return {
    below,
    percent: (chance) => below(100) < chance,
    pick: (items) => items[below(items.length)]!,
  };
}
