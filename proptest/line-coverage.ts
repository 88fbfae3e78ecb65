/**
 * Finds the lines of a program that have met no crash or no unknown outcome in any run. A call
 * passes through several lines, of which a shared helper's has met much and its caller's may not.
 * So each call is named by its innermost line that no call with that hazard has passed through.
 */
import { counted } from "../sim/base/labels.ts";
import {
  type CallLine,
  closer,
  type Encounter,
  type Hazard,
  type Reached,
} from "../sim/frontends/proptest/calls/reached.ts";
import { placesOf, type Place, placeText } from "./callers.ts";

/** Mutable: the calls that have come through the same lines. */
interface Call extends Partial<Record<Hazard, Encounter>> {
  readonly writes: boolean;
  /** Innermost first. A transaction's own lines come before that of a write in its body. */
  readonly places: readonly Place[];
}

const HAZARDS: readonly (readonly [Hazard, string])[] = [
  ["crash", "a crash"],
  ["unknown outcome", "an unknown outcome"],
];

const REASONS: Partial<Record<Encounter, string>> = {
  "after heal": ", which ran only after heal()",
  "in the first process": ", which ran only in the first process",
};

const byPosition = new Intl.Collator("en", { numeric: true }).compare;

export class LineCoverage {
  readonly #calls = new Map<string, Call>();

  add(reached: Reached): void {
    for (const kind of ["reads", "writes"] as const) {
      for (const [line, use] of reached[kind]) {
        const lines: readonly CallLine[] = use.within ? [use.within, line] : [line];
        const name = [kind, ...lines.map(({ path }) => path)].join("\n");
        const call: Call = this.#calls.getOrInsertComputed(name, () => ({
          writes: kind === "writes",
          places: lines.flatMap(({ stack }) => placesOf(stack)),
        }));
        for (const [hazard] of HAZARDS) {
          const encounter = closer(call[hazard], use[hazard]);
          if (encounter !== undefined) call[hazard] = encounter;
        }
      }
    }
  }

  /** A heading for each hazard that some line has not met, and below it at most `most` lines. */
  describe(most: number): string[] {
    return HAZARDS.flatMap(([hazard, words]) => {
      const lines = this.#spared(hazard);
      if (lines.length === 0) return [];
      const rest = lines.length > most ? [`… and ${lines.length - most} more`] : [];
      const rows = [...lines.slice(0, most), ...rest].map((line) => `  ${line}`);
      return [`${counted(lines.length, "line")} never met ${words}:`, ...rows];
    });
  }

  /** The lines that write come first. A crash at a read does not count for a write. */
  #spared(hazard: Hazard): string[] {
    const calls = [...this.#calls.values()];
    const named = new Set<string>();
    return [true, false].flatMap((writes) => {
      const met = new Set(
        calls
          .filter((call) => call[hazard] === "met" && (call.writes || !writes))
          .flatMap(({ places }) => places.map(({ line }) => line)),
      );
      const spared = new Map<string, { readonly place: Place; readonly encounter: Encounter }>();
      for (const call of calls.filter((one) => one.writes === writes)) {
        const [place, own] = [call.places.find(({ line }) => !met.has(line)), call[hazard]];
        if (place === undefined || own === undefined || named.has(place.line)) continue;
        const encounter = closer(spared.get(place.line)?.encounter ?? own, own);
        spared.set(place.line, { place, encounter });
      }
      for (const line of spared.keys()) named.add(line);
      return [...spared]
        .sort(([a], [b]) => byPosition(a, b))
        .map(([, { place, encounter }]) => placeText(place) + (REASONS[encounter] ?? ""));
    });
  }
}
