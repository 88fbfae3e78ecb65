/**
 * The part `gc-rounds`: the real collector with its default settings, on a model of hundreds of
 * regions. Each step changes the faults, locks and barriers, and then starts or continues a round.
 */
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { collect, DEFAULT_PLAN, type GcProgress } from "../../../client/core/gc/collector.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { below, between, pick, type Random } from "../../base/random.ts";
import { runUntil } from "../../kernel/loop.ts";
import type { World } from "../../kernel/world.ts";
import { asyncClient } from "../../workloads/async-client.ts";
import { type Part, partSetting, type Step } from "../part.ts";
import { ScanChecker } from "./checker.ts";
import { GcModel } from "./model.ts";

const SECOND_US = 1_000_000;
const ATTEMPT_WITHIN_US = 300 * SECOND_US;

/** Returns the ports of a client that runs in the world's time. */
export function portsIn(world: World): Ports {
  let ports!: Ports;
  asyncClient(world, world.servers.length, "collector", async (given) => {
    ports = given;
  }).start();
  return ports;
}

export const gcRounds: Part = (world) => {
  const { clock, random: jitter } = portsIn(world);
  const regions = partSetting<number>(world, "regions", 300, [1, 20, 128, 700]);
  const stores = partSetting<number>(world, "stores", 4, [3, 12]);
  const model = new GcModel(clock, regions, stores, partSetting(world, "consecutive", 1, [50]));
  const checker = (model.observer = new ScanChecker(world, model));
  const ports = { transport: model.transport, clock, random: jitter, log: undefined };
  const cluster = new Cluster(ports, ["pd:1"], "transactional");
  const progress: GcProgress = {};

  const step = async (random: Random): Promise<Step> => {
    await runUntil(world, world.timeUs + pick(random, [10, 700]) * SECOND_US);
    drawConditions(model, random);
    const state = { isOver: false };
    const attempt = collect(cluster, DEFAULT_PLAN, undefined, {}, Infinity, progress)
      .catch((error: unknown) => error as Error)
      .finally(() => (state.isOver = true));
    world.needsDrain = true;
    for (let changes = pick(random, [0, 3, 12]); changes > 0; changes--) {
      if (below(random, 4) === 0) model.gatherLeaders(random);
      for (const region of model.reshape(random)) checker.reshaped(region);
      if (below(random, 3) === 0) model.report(() => below(random, 20) === 0);
      await runUntil(world, world.timeUs + between(random, 0, 40_000));
    }
    model.report();
    const untilUs = world.timeUs + ATTEMPT_WITHIN_US;
    while (!state.isOver && world.timeUs < untilUs && world.checks.violation === undefined)
      await runUntil(world, world.timeUs + SECOND_US);
    checker.expect(state.isOver, "a round neither ends nor fails");
    const result = state.isOver ? await attempt : undefined;
    if (result === undefined) return ["no round", ""];
    checker.attemptEnded(result instanceof Error);
    if (result instanceof Error) {
      if (!(result instanceof ClientError)) throw result;
      checker.expect(model.broken.size > 0, `a round fails without a cause: ${result.message}`);
      return ["failed round", result.message];
    }
    const { points, target } = result;
    const bounds = [target, model.barrier, ...[...model.locks.values()].map((ts) => ts - 1n)];
    checker.expect(bounds.includes(points.garbage), `nothing holds GC at ${points.garbage}`);
    return [points.garbage === target ? "complete round" : "held round", `${points.garbage}`];
  };
  return { steps: 12, meanGapUs: 1000, step };
};

function drawConditions(model: GcModel, random: Random): void {
  const anyCell = (): number => below(random, model.cells);
  const now = composeTimestamp(model.nowMs, 0);
  const [slowStore, latencyMs] = [between(random, 1, 6), pick(random, [2, 30])];
  model.latencyMs = (storeId) => (storeId === slowStore ? 300 : latencyMs);
  model.broken.clear();
  for (let count = pick(random, [0, 0, 0, 1, 3, 60]); count > 0; count--)
    model.broken.set(anyCell(), below(random, 8) === 0 ? "leaderless" : "damaged");
  if (below(random, 4) === 0) model.locks.clear();
  if (below(random, 3) === 0) model.locks.set(anyCell(), now);
  if (below(random, 3) === 0) model.barrier = model.barrier === undefined ? now : undefined;
}
