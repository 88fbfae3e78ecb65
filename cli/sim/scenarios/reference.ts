/**
 * A scenario reference is the command-line text that selects a scenario: `bank`, `./mine.mjs`,
 * `bank --stores 5 --duration 2s`. It is the scenario's name in jobs, schedules and campaign
 * journals, so that workers, replays and printed commands all select the same scenario.
 */
import { shellWord } from "../../../sim/frontends/commands/shell.ts";

export interface Overrides {
  readonly stores?: number | undefined;
  readonly duration?: string | undefined;
}

export interface Reference extends Overrides {
  /** The name of a built-in scenario, or a path. */
  readonly source: string;
}

export const isScenarioFile = (source: string): boolean => /\.([cm]?[jt]s|json)$/i.test(source);

export const formatReference = (source: string, { stores, duration }: Overrides): string =>
  shellWord(source) +
  (stores === undefined ? "" : ` --stores ${stores}`) +
  (duration === undefined ? "" : ` --duration ${duration}`);

export function parseReference(text: string): Reference {
  const [, word = "", stores, duration] =
    /^(.*?)(?: --stores (\d+))?(?: --duration ([\w.]+))?$/s.exec(text) ?? [];
  const source = word.startsWith("'") ? word.slice(1, -1).replaceAll("'\\''", "'") : word;
  return { source, stores: stores === undefined ? undefined : Number(stores), duration };
}
