/**
 * The placement core with modelled stores: idle, after a zone is lost, and after as many stores
 * have joined. Times to converge are virtual; the cost of steps is real, without gRPC, logging and
 * disk.
 */
import { assert } from "../../engine/base/assert.ts";
import { Model } from "./model.ts";
import { largeRequests } from "./large-requests.ts";
import { StepTimes } from "../step-times.ts";

const ZONES = 10;
const REGIONS_PER_STORE = 500;
const QUIET_MS = 20_000;
const PATIENCE_MS = 3_600_000;

export function largeCluster(stores: number): void {
  // The model never yields to the event loop, so a handler would make the process ignore a signal.
  const handlers = (["SIGINT", "SIGTERM"] as const).flatMap((signal) =>
    process.listeners(signal).map((handler) => ({ signal, handler })),
  );
  for (const { signal, handler } of handlers) process.off(signal, handler);
  runPhases(stores);
  for (const { signal, handler } of handlers) process.on(signal, handler);
}

function runPhases(stores: number): void {
  const perZone = Math.ceil(stores / ZONES);
  const model = createModel(perZone);
  const terabytes = (model.regions.reduce((sum, { size }) => sum + size, 0) * 2 ** 20) / 1e12;
  console.log(
    `${model.stores.length} modelled stores in ${ZONES} zones, ${model.regions.length} regions, ${terabytes.toFixed(0)} TB`,
  );
  model.settle(QUIET_MS, PATIENCE_MS);
  measure(model, "idle", 0, () => model.settle(QUIET_MS, PATIENCE_MS));
  const lost = model.stores.filter(({ labels }) => labels["zone"] === "z0");
  const { peers } = model.loads();
  measure(
    model,
    "zone lost",
    lost.reduce((sum, { id }) => sum + peers[id - 1]!, 0),
    () => {
      for (const store of lost) store.alive = false;
      model.run(60_000);
      return 60_000 + model.settle(QUIET_MS, PATIENCE_MS);
    },
  );
  measure(model, `${perZone} stores joined`, 3 * REGIONS_PER_STORE * perZone, () => {
    for (let i = 0; i < perZone; i++) model.addStore({ zone: `z${1 + (i % (ZONES - 1))}` });
    return model.settle(QUIET_MS, PATIENCE_MS);
  });
  largeRequests(model);
  console.log(
    `peak memory, with the model: ${(process.resourceUsage().maxRSS / 1024).toFixed(0)} MiB`,
  );
}

/** The limits are raised, as an administrator would: the defaults only add idle virtual hours. */
function createModel(perZone: number): Model {
  const model = new Model({
    locationLabels: ["zone"],
    storeDownMs: 60_000,
    schedule: {
      "default-add-peer-limit": 200,
      "default-remove-peer-limit": 200,
      "replica-schedule-limit": 32 * perZone,
      "leader-schedule-limit": 4 * perZone,
    },
  });
  const stores = perZone * ZONES;
  for (let i = 0; i < stores; i++) model.addStore({ zone: `z${i % ZONES}` });
  // Each round gives every store one leader and two followers, in three zones.
  model.createRegions(
    stores * REGIONS_PER_STORE,
    (i) => 160 + ((Math.imul(i, 0x9e3779b1) >>> 8) % 129),
    (i) => {
      const round = Math.floor(i / stores);
      return [0, 1 + (round % 4) + ZONES * round, 5 + (round % 5) + 7 * ZONES * round].map(
        (offset) => 1 + ((i + offset) % stores),
      );
    },
  );
  return model;
}

function measure(model: Model, title: string, fewestMoves: number, phase: () => number): void {
  const before = { ...model.counts, ms: model.member.nowMs };
  const steps = new StepTimes();
  const spent = { ticks: 0, heartbeats: 0 };
  model.member.around = (take, isTick) => {
    const result = steps.time(take);
    spent[isTick ? "ticks" : "heartbeats"] += steps.lastMs;
    return result;
  };
  const convergedMs = phase();
  for (const { region } of model.regions) {
    const zones = region.peers
      .map((peer) => model.storeOf(peer))
      .filter(({ alive }) => alive)
      .map(({ labels }) => labels["zone"]);
    assert(
      region.peers.length === 3 && new Set(zones).size === 3,
      "each region is in three live zones",
    );
  }
  const elapsedMs = model.member.nowMs - before.ms;
  const moves = model.counts.added - before.added;
  const { sizes, leaders } = model.loads();
  const spread = (values: readonly number[]): string =>
    deviation(values.filter((_, i) => model.stores[i]!.alive));
  const cores = (ms: number): string => (ms / elapsedMs).toFixed(3);
  console.log(
    [
      `${title}: at rest after ${convergedMs / 1000} virtual s; sizes within ${spread(sizes)}, leaders within ${spread(leaders)} of even`,
      `${moves} peer moves (${fewestMoves} for an even result), ${model.counts.transfers - before.transfers} leader transfers`,
      `${Math.round((1000 * (model.counts.heartbeats - before.heartbeats)) / elapsedMs)} region heartbeats/s: ${cores(spent.heartbeats)} cores; ticks: ${cores(spent.ticks)} cores`,
      steps.describe(),
    ].join("\n  "),
  );
}

function deviation(values: readonly number[]): string {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  return `${((100 * Math.max(...values.map((value) => Math.abs(value - mean)))) / mean).toFixed(1)} %`;
}
