/** Says which faults of a scenario file have not happened as they were written. */
import { counted } from "../../base/labels.ts";
import type { Progress } from "../../runs/safety-phase.ts";

/** `runs` are of one scenario. The text is empty if every occurrence has struck for its time. */
export function faultCountsText(runs: readonly Progress[], prefix: string = ""): string {
  const all = runs.flatMap(({ faultCounts = [] }) => faultCounts);
  const lines = [...Map.groupBy(all, ({ text }) => text)].flatMap(([text, counts]) => {
    const sum = (name: "struck" | "missed" | "declined" | "shortened"): number =>
      counts.reduce((total, one) => total + one[name], 0);
    const why = counts.findLast(({ missed }) => missed > 0)?.why;
    const { length: without } = counts.filter(({ struck }) => struck === 0);
    const notes = [
      sum("missed") > 0 && `missed ${counted(sum("missed"), "time")} (${why})`,
      sum("declined") > 0 && `was left out ${counted(sum("declined"), "time")} by its probability`,
      sum("shortened") > 0 && `was cut short ${counted(sum("shortened"), "time")} by the end`,
      without > 0 && `never happened${runs.length > 1 ? ` in ${counted(without, "seed")}` : ""}`,
    ].filter((note) => note !== false);
    const struck = sum("struck") > 0 ? [`struck ${counted(sum("struck"), "time")}`] : [];
    return notes.length === 0 ? [] : `${prefix}${text}: ${[...struck, ...notes].join("; ")}\n`;
  });
  return lines.join("");
}
