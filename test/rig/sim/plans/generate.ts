/** Small plans of zones, steps and faults, none of them slow. All times are whole seconds. */
import * as fc from "fast-check";

export const ZONES: readonly string[] = ["a", "b", "c"];

export interface PlannedFault {
  readonly type: "crash" | "power-loss" | "pause" | "partition" | "cut-link" | "full-disk";
  readonly target: readonly string[];
  readonly at: number;
  /** Infinite for `"forever"`. */
  readonly lasts: number;
}

/** A restart is forced, so that no check puts it off. */
export type PlannedStep =
  | {
      readonly type: "restart";
      readonly target: string;
      readonly at: number;
      readonly lasts: number;
    }
  | { readonly type: "add-store"; readonly zone: string; readonly at: number };

export interface Plan {
  /** By zone. Every server has a host of its own, except that a member shares one with a store. */
  readonly stores: readonly number[];
  readonly members: readonly number[];
  readonly clientZones: readonly string[];
  readonly faults: readonly PlannedFault[];
  readonly steps: readonly PlannedStep[];
}

const zone = fc.constantFrom(...ZONES);
const at = fc.integer({ min: 0, max: 15 });
const lasts = fc.constantFrom(1, 3, 8, 15, 25, 40, 300);

export const plans: fc.Arbitrary<Plan> = fc
  .record({
    stores: fc.constantFrom([1, 1, 1], [1, 1, 1], [2, 1, 1], [1, 1, 2]),
    members: fc.constantFrom([1, 1, 1], [1, 1, 1], [1, 1, 1], [0, 1, 0], [2, 0, 1]),
    clientZones: fc.uniqueArray(zone, { minLength: 1, maxLength: 2 }),
  })
  .chain((layout) => {
    const numbered = (kind: string, counts: readonly number[]): string[] =>
      Array.from({ length: counts.reduce((a, b) => a + b) }, (_, i) => `${kind} ${i + 1}`);
    const zones = ZONES.map((one) => `zone ${one}`);
    const hosts = ZONES.map((one) => `host ${one}-1`);
    const servers = [...numbered("store", layout.stores), ...numbered("pd", layout.members)];
    const place = fc.constantFrom(...zones, ...zones, ...hosts, ...servers);
    const time = {
      at,
      lasts: fc.oneof(
        { arbitrary: lasts, weight: 9 },
        { arbitrary: fc.constant(Infinity), weight: 1 },
      ),
    };
    const ofServers = fc.record({
      type: fc.constantFrom("crash", "power-loss", "pause", "partition", "full-disk"),
      target: fc.uniqueArray(place, { minLength: 1, maxLength: 2 }),
      ...time,
    });
    const ofLink = fc.record({
      type: fc.constant("cut-link"),
      target: fc.shuffledSubarray(zones, { minLength: 2, maxLength: 2 }),
      ...time,
    });
    const step = fc.oneof(
      fc.record({ type: fc.constant("restart"), target: place, at, lasts }),
      fc.record({ type: fc.constant("restart"), target: place, at, lasts }),
      fc.record({ type: fc.constant("add-store"), zone, at }),
    );
    const fault = fc.oneof({ arbitrary: ofServers, weight: 5 }, { arbitrary: ofLink, weight: 1 });
    return fc
      .record({
        faults: fc.array(fault, { minLength: 1, maxLength: 3 }),
        steps: fc.array(step, { maxLength: 1 }),
      })
      .map((events): Plan => ({ ...layout, ...events }));
  });

/** The plan as a scenario file, without a duration. */
export function definitionOf({ stores, members, clientZones, faults, steps }: Plan): object {
  const zones = ZONES.map((name, i) => [name, { stores: stores[i], members: members[i] }]);
  const timed = ({
    at: begin,
    lasts: length,
    ...rest
  }: {
    at: number;
    lasts?: number;
  }): object => ({
    ...rest,
    at: `${begin}s`,
    ...(length !== undefined && { for: length === Infinity ? "forever" : `${length}s` }),
  });
  return {
    cluster: { zones: Object.fromEntries(zones), clientZone: clientZones, regions: 1 },
    workload: { type: "registers", clients: 1, interval: "5s" },
    faults: faults.map(timed),
    steps: steps.map((step) => ({
      ...timed(step),
      ...(step.type === "restart" && { force: true }),
    })),
    bounds: { failedSteps: steps.length },
  };
}
