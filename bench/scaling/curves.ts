/** The simulated capacity of a load against the number of stores, as a table and as a plot. */
import { printTable } from "../measure.ts";
import { linePlot } from "../plot.ts";
import { imbalanceOf, type Load, type Measurement } from "./loads.ts";
import { FIRST_STORES } from "./real.ts";
import { COST_FACTORS, SimulatedCluster, type Spreading } from "./simulated.ts";

export interface CurveOptions {
  readonly stores: readonly string[];
  readonly nodes?: number;
  readonly join?: boolean;
  readonly seed: string;
  readonly verbose?: boolean;
}

interface Point {
  readonly stores: number;
  readonly regions: number;
  readonly spreading: Spreading;
  readonly capacity: Measurement;
}

export interface Curve {
  readonly load: Load;
  /** The capacity of the first region, before any split. */
  readonly unsplit: number;
  /** The first has three stores. */
  readonly points: readonly Point[];
}

export async function measureCurve(load: Load, options: CurveOptions): Promise<Curve> {
  const { nodes = 0, seed, join = false, verbose = false } = options;
  const counts = [FIRST_STORES, ...options.stores.map(Number).sort((a, b) => a - b)];
  const points: Point[] = [];
  let unsplit = 0;
  for (const stores of counts) {
    const cluster = new SimulatedCluster({ stores, nodes, seed });
    if (join && stores > FIRST_STORES) {
      await cluster.growTo(FIRST_STORES);
      await cluster.spread(load, verbose);
    }
    await cluster.growTo(stores);
    if (stores === FIRST_STORES) unsplit = (await cluster.capacity(load)).rate;
    const spreading = await cluster.spread(load, verbose);
    const capacity = await cluster.capacity(load);
    points.push({ stores, regions: cluster.regions, spreading, capacity });
    console.log(
      `${load.keys} ${load.operation}, spread over ${stores} stores at ${COST_FACTORS[load.operation]} times their cost: ${Math.round(capacity.rate)} a second`,
    );
  }
  return { load, unsplit, points };
}

export function printCurves(curves: readonly Curve[]): void {
  printTable(
    [
      "simulated",
      "stores",
      "regions",
      "a second",
      "÷ 3 stores",
      "÷ 1 region",
      "s to 90 %",
      "at rest",
      "busiest ÷ mean",
      "PD % busy",
      "failed",
    ],
    curves.flatMap(({ load, unsplit, points }) =>
      points.map(({ stores, regions, spreading, capacity }) => [
        `${load.keys} ${load.operation}`,
        String(stores),
        String(regions),
        capacity.rate.toFixed(0),
        (capacity.rate / points[0]!.capacity.rate).toFixed(1),
        (capacity.rate / unsplit).toFixed(1),
        String(spreading.seconds),
        spreading.isAtRest ? "yes" : "no",
        imbalanceOf(capacity).toFixed(2),
        ((capacity.pdUs * capacity.rate) / 1e4).toFixed(0),
        String(spreading.failed + capacity.failed),
      ]),
    ),
  );
}

export function plotOf(curves: readonly Curve[]): string {
  const linear = curves[0]!.points.map(({ stores }) => [stores, stores / FIRST_STORES] as const);
  return linePlot(
    [...new Set(curves.map(({ load }) => load.keys))].map((keys) => ({
      title: `Simulated: ${keys} keys`,
      xLabel: "stores",
      yLabel: "capacity ÷ that of 3 stores",
      lines: [
        { name: "linear", points: linear, isReference: true },
        ...curves
          .filter(({ load }) => load.keys === keys)
          .map(({ load, points }) => ({
            name: load.operation,
            points: points.map(
              ({ stores, capacity }) => [stores, capacity.rate / points[0]!.capacity.rate] as const,
            ),
          })),
      ],
    })),
  );
}
