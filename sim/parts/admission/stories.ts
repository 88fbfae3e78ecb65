/**
 * Loads on a model of a store, each with the laws of admission that it tests
 * (docs/design/requests.md).
 */
import { CommandPri, Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import { between, pick, type Random } from "../../base/random.ts";
import { type ModelCall, type ModelStore, type CallSpec, served } from "./model.ts";

export interface Setting {
  readonly random: Random;
  readonly store: ModelStore;
  /** Whether the store controls overload. */
  readonly ranks: boolean;
  readonly queues: readonly AdmissionQueue[];
  /** A connection without a backlog. */
  readonly other: AdmissionQueue;
  /** A small call with a deadline of one second. */
  readonly spec: CallSpec;
  /** The same with a longer one, which the store does not shorten by an assumed deadline. */
  readonly lasting: (ms: number) => CallSpec;
  readonly expect: (holds: boolean, problem: string) => void;
  /** Requires that `calls` have been served when the story ends. */
  readonly mustServe: (calls: readonly ModelCall[], when: string) => void;
}

export const GET: CallSpec = { method: "KvGet" };
const LARGE_PUT: CallSpec = { method: "RawPut", fields: { value: new Uint8Array(1 << 20) } };
const LATER = ["KvBatchRollback", "KVPessimisticRollback", "KvTxnHeartBeat", "KvCleanup"] as const;

export const started = (calls: readonly ModelCall[]): number =>
  calls.filter(({ ticket }) => ticket !== undefined).length;
const longestWait = (calls: readonly ModelCall[]): number =>
  calls.reduce((ms, { sentMs, startedMs = Infinity }) => Math.max(ms, startedMs - sentMs), 0);

export const STORIES: Readonly<Record<string, (setting: Setting) => void>> = {
  spike({ random, store, ranks, queues, other, spec, lasting, expect, mustServe }) {
    const load = pick(random, [2, 3, 5]);
    for (let round = between(random, 1, 2); round > 0; round--, store.run(1000)) {
      store.offer(queues, spec, load, 3500);
      mustServe(
        store.burst(pick(random, [other, ...queues]), lasting(30_000), 3),
        "that wait long",
      );
      const spike = store
        .offer(queues, spec, load, 4000)
        .filter((_, i, all) => i < 0.75 * all.length);
      store.offer(queues, spec, 0.3, 3000);
      if (!ranks) return;
      const share = served(spike) / 3 / store.capacity(spec);
      expect(share >= 0.7, `successes are ${share} of the capacity, at ${load} times that`);
      const silent = spike.filter(({ isServed, hadError }) => !isServed && !hadError).length;
      expect(5 * silent < spike.length, `${silent} callers give up without a refusal`);
      mustServe(store.offer(queues, spec, 0.5, 3000), "after a spike");
      mustServe(store.offer(queues, spec, 6, 100), "in a burst after a spike");
    }
  },
  stall({ random, store, queues, spec, expect, mustServe }) {
    expect(longestWait(store.offer(queues, spec, 0.5, 1000)) === 0, "a light load waits");
    const stallMs = pick(random, [400, 1300, 3000]);
    store.busyUntilMs = store.timers.nowMs() + stallMs;
    store.offer(queues, spec, 0.3, stallMs + (spec.hiddenMs !== undefined ? 2000 : 0));
    mustServe(store.offer(queues, spec, 0.3, 1500), "after a stall");
  },
  "long queue"({ random, store, queues, other, lasting, expect, mustServe }) {
    const calls = store.offer(queues, lasting(4500), 2, between(random, 1000, 3500));
    store.burst(queues[0]!, { ...GET, signalMs: 60 }, between(random, 0, 3));
    mustServe(calls, "although their callers wait");
    expect(
      calls.filter(({ hadError }) => hadError).length < 120,
      "too many waiting calls are repeated",
    );
    const isBusy = (method: CallSpec["method"], busyThresholdMs: number): boolean =>
      !!store.send(queues[0]!, { method, context: { busyThresholdMs } }).hadError;
    const isRight = isBusy("KvGet", 50) && !isBusy("KvGet", 20_000) && !isBusy("KvPrewrite", 50);
    expect(isRight, "a busy threshold refuses the wrong calls");
    const light = store.offer([other], GET, 0.02, 500).filter(({ sentMs }) => sentMs > 2000);
    store.run(500);
    const { hiddenMs, grpcTimeoutMs } = calls[0]!.spec;
    const maxMs = (hiddenMs ?? grpcTimeoutMs) === undefined ? 100 : 500;
    expect(longestWait(light) < maxMs, `a light connection waits for ${longestWait(light)} ms`);
  },
  priorities({ store, other, expect }) {
    const calls = [CommandPri.High, CommandPri.Normal, CommandPri.Low].map((priority) =>
      store.burst(other, { ...GET, context: { priority } }, 5 * store.capacity(GET)),
    );
    store.run(4000);
    const isLate = (call: ModelCall): boolean => longestWait([call]) > 1000;
    const [high, normal, low] = calls.map((all) => served(all.filter(isLate)));
    const isFair = low! > 0 && normal! > 4 * low! && high! > 4 * normal!;
    expect(isFair, `the priorities get ${high}, ${normal} and ${low} calls`);
  },
  "job beside a service"({ random, store, queues, other, expect }) {
    const context = { priority: pick(random, [CommandPri.Low, CommandPri.Normal]) };
    const mutations = Array<Mutation>(200).fill(Mutation.make());
    const spec: CallSpec = { method: "KvPrewrite", fields: { mutations }, context };
    const load = pick(random, [0, 0.002, 0.05]);
    store.offer(queues, GET, load, 100);
    const job = store.burst(other, spec, 4 * store.capacity(spec));
    const calls = store.offer(queues, GET, load, 3000);
    store.run(400);
    expect(served(job) > 0.65 * job.length, `a job yields too much to a load of ${load}`);
    const waitMs = load < 0.01 ? 0 : longestWait(calls);
    expect(waitMs <= 40 + 1000 / store.capacity(spec), `a get waits ${waitMs} ms for a job`);
  },
  scans({ random, store, queues, other, expect }) {
    const starts = (
      queue: AdmissionQueue,
      method: CallSpec["method"],
      count: number,
      of = 1,
    ): void => {
      store.admission.turn();
      const calls = store.burst(queue, { method }, of);
      store.run(2500);
      expect(started(calls) === count, `${started(calls)} ${method} start, and not ${count}`);
    };
    store.scannedKeys = pick(random, [1, 400]);
    store.latencyMs = 8000;
    for (const scans of [16, store.scannedKeys === 1 ? 20 : 16]) {
      store.unfinishedReads = { small: 0, large: 16 };
      starts(queues[0]!, "KvScan", scans, 20);
      starts(other, "KvScan", 1);
      starts(queues[0]!, "KvGet", 1);
      store.unfinishedReads = { small: 1024, large: 0 };
      starts(other, "KvGet", 0);
      starts(other, "RawPut", 1);
      store.unfinishedReads = { small: 0, large: 0 };
      store.run(20_000);
    }
  },
  "full queue"({ store, queues, other, expect }) {
    store.burst(other, { ...LARGE_PUT, signalMs: 100 }, 500);
    expect(other.isFull && !queues[0]!.isFull, "a full queue does not stop just its connection");
    expect(store.admission.statistics().waitingBytes < 258 << 20, "the queues exceed their memory");
    expect(!store.send(queues[0]!, GET).hadError, "another connection's queue gets a call refused");
  },
  "own transaction"({ random, store, queues, other, expect }) {
    store.burst(queues[0]!, GET, 1000);
    for (let startTs = 1n << 40n; store.calls.length < 1300; startTs++) {
      const key = pick(random, ["k", "k", "k", "other"]);
      const locking = pick(random, ["KvPrewrite", "KvFlush", "KvPessimisticLock"] as const);
      const forUpdateTs = pick(random, [0n, 0n, 5n, 6n]);
      const context = { isRetryRequest: random() < 0.3 };
      const own = { startTs, startVersion: startTs, primaryLock: "k", adviseLockTtl: 9 };
      const mutations = Array.from({ length: 64 }, () => ({ ...Mutation.make(), key }));
      const fields = { ...own, forUpdateTs, mutations };
      const ms = pick(random, [0, Infinity, Infinity, Infinity]);
      const first = store.send(queues[0]!, { method: locking, fields, context, leavesAfterMs: ms });
      const method = pick(random, LATER);
      store.send(other, { method, fields: { ...own, forUpdateTs: 5n, keys: ["k"], key: "k" } });
      const found = first.hadError ? "drops" : first.ticket ? "starts" : "leaves";
      const isReleased = locking === "KvPessimisticLock" && forUpdateTs <= 5n;
      const drops = method === LATER[0] || (method === LATER[1] && isReleased);
      const isNew = locking === "KvPrewrite" && forUpdateTs === 0n && !context.isRetryRequest;
      const stays = key !== "k" || ms === 0 || (method === LATER[2] && isNew);
      const wanted = stays ? "leaves" : drops ? "drops" : "starts";
      expect(found === wanted, `a ${method} ${found} a waiting ${locking} of "${key}"`);
    }
  },
};
