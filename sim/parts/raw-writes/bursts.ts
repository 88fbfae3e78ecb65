/**
 * The part `raw-writes`: bursts of one client on a model of a region. Its writes of a key take
 * effect at most once and in order, all of them end, and they leave nothing behind.
 */
import { type Key, keyAfter, keyFromBytes } from "../../../engine/base/bytes.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { ClientError } from "../../../client/core/errors.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { isOverloadReason } from "../../../engine/protocol/overload.ts";
import { below, pick, type Random, sample } from "../../base/random.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import { runUntil } from "../../kernel/loop.ts";
import { failureOf } from "../../workloads/library.ts";
import { portsIn } from "../gc/rounds.ts";
import type { Part, Step } from "../part.ts";
import { DELETED, type Fate, KEYS, RawModel } from "./model.ts";

const CHECK = checkName("raw writes");
const KINDS = ["put", "delete", "put", "batchPut", "batchDelete", "deleteRange", "swap"] as const;
const FAULTS = ["refused", "refused", "unsent", "lost", "delayed", "moved"] as const;
const COUNTS = [1, 2, 4, 8, 8, 20, 20, 300];

interface Write {
  readonly kind: (typeof KINDS)[number];
  readonly keys: readonly Key[];
  readonly value: string;
  /** What a swap expects, and what it has found. */
  seen?: string;
  previous?: string;
  isAborted?: boolean;
  outcome?: "done" | "mismatch" | ClientError;
}

export const rawWriteBursts: Part = (world) => {
  const { clock, random: jitter } = portsIn(world);
  const step = async (random: Random, number: number): Promise<Step> => {
    const model = new RawModel(clock);
    const ports = { transport: model, clock, random: jitter, log: undefined };
    const cluster = new Cluster(ports, ["pd:1"], "raw");
    const raw = new RawClient(cluster);
    const fault = number < 60 ? pick<Fate>(random, FAULTS) : "served";
    const count = fault === "served" ? pick(random, [21, 300]) : pick(random, COUNTS);
    const writes: Write[] = [];
    let mostAtOnce = 0;
    const start = async (kind: Write["kind"]): Promise<void> => {
      const keys = sample(random, KEYS, kind.startsWith("batch") ? 2 : 1);
      const key = keys[0]!;
      const value = /delete/i.test(kind) ? DELETED : `v${writes.length}`;
      const write: Write = { kind, keys, value };
      writes.push(write);
      mostAtOnce = Math.max(mostAtOnce, writes.filter(({ outcome }) => !outcome).length);
      const signal = new Ending();
      const options = { timeoutMs: 20_000, ...(below(random, 4) > 0 && { signal }) };
      write.isAborted = count < 100 && below(random, 12) === 0;
      if (write.isAborted) void clock.sleep(10, undefined).then(() => signal.abort());
      const lastCalled = writes.findLast((one) => one !== write && one.keys.includes(key))?.value;
      write.seen = pick(random, [model.writes.get(key)!.at(-1), lastCalled, "other"]) ?? DELETED;
      const seen = write.seen || undefined;
      const ranges = writes.filter((one) => one.kind === "deleteRange" && !one.outcome).length;
      const startMs = clock.nowMs();
      const call = {
        put: () => raw.put(key, value, options),
        delete: () => raw.delete(key, options),
        batchPut: () => raw.batchPut(new Map(keys.map((one) => [one, value])), options),
        batchDelete: () => raw.batchDelete(keys, options),
        deleteRange: () => raw.deleteRange(key, keyAfter(key), options),
        swap: () => raw.compareAndSwap(key, seen, value, options),
      }[kind]();
      const failure = await failureOf(call);
      const swap = failure === undefined ? await call : undefined;
      if (swap) write.previous = swap.previous ? keyFromBytes(swap.previous) : DELETED;
      write.outcome = failure ?? (swap?.swapped === false ? "mismatch" : "done");
      // Only a range deletion keeps the waiting writes of a key from going together.
      if (fault === "served" && clock.nowMs() > startMs + 8 + 3 * ranges)
        violated(world, CHECK, `without faults, a ${kind} takes too many round trips`, {});
    };
    /** Swaps that overlap and fail until the first write has taken effect, as for a lock. */
    const spin = async (): Promise<void> => {
      for (const first = writes[0]!; first.outcome === undefined; await clock.sleep(0.7, undefined))
        void raw.compareAndSwap(first.keys[0]!, "other", "");
    };
    const burst = async (): Promise<void> => {
      if (fault === "served" || below(random, 2) === 0) await raw.get("a");
      const share = pick(random, [0.2, 0.5, 0.9]);
      const untilMs = clock.nowMs() + pick(random, [5, 100, 400]);
      model.fate = () => (clock.nowMs() < untilMs && random() < share ? fault : "served");
      for (let left = count; left > 0; left--) {
        const kind = pick(random, left > 20 ? KINDS.filter((one) => one !== "deleteRange") : KINDS);
        const pauseMs = left > 20 ? 0 : pick(random, count > 20 ? [0, 0.1] : [0, 0, 0.1, 3, 30]);
        if (pauseMs > 0) await clock.sleep(pauseMs, undefined);
        void start(kind);
      }
      if (count === 1 && fault === "refused") await spin();
    };
    void burst();
    world.needsDrain = true;
    await runUntil(world, world.timeUs + 15_000_000);
    const [held] = cluster.held();
    let problem = held && `the client still holds ${held}`;
    problem ??= writes.map((one) => outcomeProblem(one, fault)).find(Boolean);
    // A part of a divided write has a slot of its own.
    if (model.slots.size > 2 * mostAtOnce + 1)
      problem = `${mostAtOnce} concurrent writes take ${model.slots.size} slots`;
    for (const [key, values] of model.writes) {
      const own = writes.filter(({ keys }) => keys.includes(key));
      problem = keyProblem(own, values) ?? problem;
    }
    if (problem === undefined) passed(world, CHECK);
    else violated(world, CHECK, `with ${fault} requests, ${problem}`, {});
    return [fault, JSON.stringify([...model.writes.values()].map((all) => all.slice(-8)))];
  };
  return { steps: 66, meanGapUs: 1000, step };
};

/** A call fails only by its signal, or as a swap whose answer is lost. */
function outcomeProblem({ kind, outcome, isAborted }: Write, fault: Fate): string | undefined {
  if (outcome === undefined) return `a ${kind} does not end`;
  if (typeof outcome === "string") return undefined;
  if (outcome.reason === "undetermined" && kind !== "swap") return `a ${kind} is undetermined`;
  const mayFail = isAborted || (fault === "lost" && kind === "swap");
  return mayFail ? undefined : `a ${kind} fails: ${outcome.message}`;
}

/** The value of a key after some calls, and how many of the region's writes those have made. */
type State = readonly [value: string, written: number];

/**
 * `values` are those that the region has written to a key. Running its `calls` in their order must
 * explain them and all results. A value may be missing if a later one has replaced it.
 */
function keyProblem(calls: readonly Write[], values: readonly string[]): string | undefined {
  let states: readonly State[] = [[DELETED, 0]];
  for (const call of calls) {
    const next = states.flatMap((state) => statesAfter(call, state, values));
    states = [...new Map(next.map((state) => [state.join(), state])).values()];
    if (states.length === 0) return `the swap to "${call.value}" has a result out of order`;
  }
  const last = values.at(-1) ?? DELETED;
  return states.some(([value, written]) => value === last && written === values.length)
    ? undefined
    : `a write is lost, repeated or out of order among "${values.slice(-8).join('", "')}"`;
}

function statesAfter(call: Write, state: State, values: readonly string[]): readonly State[] {
  const { kind, value, outcome, seen, previous } = call;
  const [before, written] = state;
  const applied: State[] = [];
  if (kind !== "swap" || seen === before) {
    applied.push([value, written]);
    if (values[written] === value) applied.push([value, written + 1]);
  }
  if (typeof outcome === "object") {
    const isOpen =
      kind === "swap" ? outcome.reason === "undetermined" : !isOverloadReason(outcome.message);
    return isOpen ? [state, ...applied] : [state];
  }
  if (kind === "swap" && previous !== before) return [];
  return outcome === "done" ? applied : applied.length === 0 ? [state] : [];
}
