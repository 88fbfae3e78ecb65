/**
 * The part `raw-writes`: bursts of one client on a model of a region. Its writes of a key take
 * effect at most once and in order, all of them end, and they leave nothing behind.
 */
import { type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { Ending } from "../../../engine/client/calls/signals.ts";
import type { ClientError } from "../../../engine/client/errors.ts";
import { RawClient } from "../../../engine/client/raw/raw-client.ts";
import { Cluster } from "../../../engine/client/routing/cluster.ts";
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
const FAULTS = ["refused", "refused", "refused", "unsent", "lost"] as const;
/** Beyond 256 writes in progress, they share requests. */
const COUNTS = [1, 2, 4, 8, 8, 20, 20, 300];

interface Write {
  readonly kind: (typeof KINDS)[number];
  readonly keys: readonly Key[];
  readonly value: string;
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
    const count = fault === "served" ? 21 : pick(random, COUNTS);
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
      const seen = pick(random, [model.writes.get(key)!.at(-1) || undefined, "other"]);
      const startMs = clock.nowMs();
      const call = {
        put: () => raw.put(key, value, options),
        delete: () => raw.delete(key, options),
        batchPut: () => raw.batchPut(new Map(keys.map((one) => [one, value])), options),
        batchDelete: () => raw.batchDelete(keys, options),
        deleteRange: () => raw.deleteRange(key, keyAfter(key), options),
        swap: () => raw.compareAndSwap(key, seen, value, options),
      }[kind]();
      write.outcome =
        (await failureOf(call)) ?? ((await call)?.swapped === false ? "mismatch" : "done");
      // It may wait for the first writes to the region, but not for a round trip of each other one.
      if (fault === "served" && clock.nowMs() > startMs + 4)
        violated(world, CHECK, `without faults, a ${kind} takes over four round trips`, {});
    };
    /** Swaps that overlap and fail until the first write has taken effect, as for a lock. */
    const spin = async (): Promise<void> => {
      for (const first = writes[0]!; first.outcome === undefined; await clock.sleep(0.7, undefined))
        void raw.compareAndSwap(first.keys[0]!, "other", "");
    };
    const burst = async (): Promise<void> => {
      await raw.get("a");
      const share = pick(random, [0.2, 0.5, 0.9]);
      const untilMs = clock.nowMs() + pick(random, [5, 100, 400]);
      model.fate = () => (clock.nowMs() < untilMs && random() < share ? fault : "served");
      // Only puts and deletions keep their order if called at once. A swap passes gathered writes.
      for (let left = count; left > 0; left--) {
        const kind = pick(random, left > 20 ? KINDS.slice(0, 2) : KINDS);
        const pauseMs = count > 20 ? (kind === "swap" ? 20 : 0.1) : pick(random, [0.1, 3, 30]);
        if (left <= 20) await clock.sleep(pauseMs, undefined);
        void start(kind);
      }
      if (count === 1 && fault === "refused") await spin();
    };
    void burst();
    world.needsDrain = true;
    await runUntil(world, world.timeUs + 15_000_000);
    const [held] = cluster.held();
    let problem = held && `the client still holds ${held}`;
    problem ??= writes
      .map((one, i) => outcomeProblem(one, writes.slice(i + 1), fault))
      .find(Boolean);
    // A part of a divided write has a slot of its own.
    if (model.slots.size > 2 * mostAtOnce + 1)
      problem = `${mostAtOnce} concurrent writes take ${model.slots.size} slots`;
    for (const [key, values] of model.writes) {
      const own = writes.filter(({ keys }) => keys.includes(key));
      problem = keyProblem(own, values, fault === "refused") ?? problem;
    }
    if (problem === undefined) passed(world, CHECK);
    else violated(world, CHECK, `with ${fault} requests, ${problem}`, {});
    return [fault, JSON.stringify([...model.writes.values()].map((all) => all.slice(-8)))];
  };
  return { steps: 66, meanGapUs: 1000, step };
};

/** A call fails only by its signal, behind a later swap, or as a swap whose answer is lost. */
function outcomeProblem(write: Write, later: readonly Write[], fault: Fate): string | undefined {
  const { kind, keys, outcome, isAborted } = write;
  if (outcome === undefined) return `a ${kind} does not end`;
  if (typeof outcome === "string") return undefined;
  if (outcome.reason === "undetermined" && fault !== "lost") return `a ${kind} is undetermined`;
  const isOvertaken = later.some(
    (one) => one.kind === "swap" && one.outcome === "done" && keys.includes(one.keys[0]!),
  );
  const mayFail =
    isAborted || (fault === "refused" ? isOvertaken : fault === "lost" && kind === "swap");
  return mayFail ? undefined : `a ${kind} fails: ${outcome.message}`;
}

/** `values` are those that the `calls` of one key have written. Only refusals keep their order. */
function keyProblem(
  calls: readonly Write[],
  values: string[],
  isOrdered: boolean,
): string | undefined {
  const left = [...values];
  const rank = ({ outcome }: Write): number => Number(outcome === "done");
  let isReplaced = false;
  const sorted = isOrdered ? calls : calls.toSorted((a, b) => rank(a) - rank(b));
  for (const { kind, value, outcome } of sorted.toReversed()) {
    const at = isOrdered && left.at(-1) !== value ? -1 : left.lastIndexOf(value);
    if (at < 0 && outcome === "done" && !(isReplaced && kind !== "swap"))
      return `the ${kind} of "${value}" is lost or out of order`;
    if (at < 0) continue;
    if (typeof outcome === "object" && value !== DELETED && isOverloadReason(outcome.message))
      return `the ${kind} of "${value}" fails as overloaded, but has taken effect`;
    left.splice(at, 1);
    isReplaced ||= isOrdered && kind !== "swap";
  }
  return left.length > 0 ? `"${left[0]}" is written twice or out of order` : undefined;
}
