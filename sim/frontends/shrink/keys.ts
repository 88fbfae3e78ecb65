/** Operations that meet at fewer keys. */
import { isKey } from "../../base/decisions/choices.ts";
import type { Schedule } from "../../base/decisions/schedule.ts";
import type { Choice } from "../../base/random.ts";

/** Keys that differ by a number at their end only, in order, where there are several. */
export function familiesOf({ operations }: Schedule): readonly (readonly string[])[] {
  const families = new Map<string, Set<string>>();
  for (const { choices = {} } of operations) {
    for (const [name, value] of Object.entries(choices)) {
      if (!isKey(name) || typeof value !== "string") continue;
      const family = value.replace(/\d+$/, "");
      families.set(family, (families.get(family) ?? new Set()).add(value));
    }
  }
  return [...families.values()].filter(({ size }) => size > 1).map((keys) => [...keys].sort());
}

/** The same operations, but those at one of the keys `gone` do at `instead` what they do. */
export function moved(schedule: Schedule, gone: ReadonlySet<string>, instead: string): Schedule {
  const place = ([name, value]: readonly [string, Choice]): readonly [string, Choice] => [
    name,
    isKey(name) && gone.has(String(value)) ? instead : value,
  ];
  const operations = schedule.operations.map((one) =>
    one.choices === undefined
      ? one
      : { ...one, choices: Object.fromEntries(Object.entries(one.choices).map(place)) },
  );
  return { ...schedule, operations };
}
