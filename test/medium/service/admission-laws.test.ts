/** The laws of admission control (docs/design/requests.md), before a model of a store. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { CommandPri, type PrewriteRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import { ReplyGate } from "../../../engine/service/admission/reply-gate.ts";
import { suite } from "../../harness.ts";
import {
  type CallSpec,
  type ModelCall,
  ModelStore,
  mutations,
  served,
} from "../../../sim/parts/admission/model.ts";

const test = suite("service/admission-laws");

const GET: CallSpec = { method: "KvGet" };
const BULK: CallSpec = { method: "KvPrewrite", fields: { mutations: mutations(200) } };
const LOW = { priority: CommandPri.Low };

const anyLoad = fc.record({
  method: fc.constantFrom<CallSpec["method"]>("KvGet", "KvScan", "KvPrewrite", "RawPut"),
  deadline: fc.constantFrom("signalMs", "timeoutMs", "grpcTimeoutMs"),
  connections: fc.constantFrom(1, 4, 100),
  load: fc.constantFrom(1.3, 2, 5),
});

type Law = (store: ModelStore, queues: AdmissionQueue[], spec: CallSpec, load: number) => void;

/** The calls have a deadline of one second. */
const forAnyLoad = (law: Law) => () =>
  fc.assert(
    fc.property(anyLoad, ({ method, deadline, connections, load }) => {
      const store = new ModelStore(30);
      const queues = Array.from({ length: connections }, () => store.connect());
      law(store, queues, { method, [deadline]: 1000 }, load);
    }),
    { numRuns: 8 },
  );

const longestWait = (calls: ModelCall[]) =>
  Math.max(...calls.map(({ sentMs, startedMs = Infinity }) => startedMs - sentMs));

test(
  "below the capacity no call waits, however long replies take",
  forAnyLoad((store, queues, spec) => {
    store.latencyMs = 800;
    assert.is(longestWait(store.offer(queues, spec, 0.8, 2000)), 0);
  }),
);

test(
  "no call is refused after a stall",
  forAnyLoad((store, queues, spec) => {
    store.busyUntilMs = 3000;
    store.offer(queues, spec, 0.4, 3000);
    const later = store.offer(queues, spec, 0.4, 2000);
    store.run(1000);
    assert.is(served(later), later.length);
  }),
);

test(
  "a burst that fits its deadline is served, even if a few callers leave",
  forAnyLoad((store, queues, spec) => {
    store.offer(queues, { ...spec, signalMs: 100 }, 2, 3);
    const calls = store.offer(queues, spec, 8, 100);
    store.burst(queues[0]!, { ...spec, signalMs: 100 }, 3);
    store.run(1000);
    assert.is(served(calls), calls.length);
  }),
);

test(
  "above the capacity successes stay near it, and no call fails afterwards",
  forAnyLoad((store, queues, spec, load) => {
    store.latencyMs = 100;
    const spike = store.offer(queues, spec, load, 6000);
    const later = store.offer(queues, spec, 0.5, 3000).filter(({ sentMs }) => sentMs > 8000);
    store.run(1000);
    const measured = spike.filter(({ startedMs = 0 }) => startedMs >= 2000 && startedMs < 6000);
    const share = served(measured) / 4 / store.capacity(spec);
    assert.ok(share >= 0.8, `successes are ${share} of the capacity`);
    assert.is(served(later), later.length);
    for (const { busy, startedMs = 0, leavesMs } of spike) {
      assert.ok(startedMs < leavesMs, "a call has started after its caller has left");
      if (busy === undefined) continue;
      assert.is(startedMs, 0, "a refused call has started");
      assert.match(busy.reason, "store 7 is overloaded");
    }
    assert.is(store.admission.statistics().waitingBytes, 0);
  }),
);

test(
  "an overload refuses no call with a long deadline",
  forAnyLoad((store, queues, spec, load) => {
    store.offer(queues, spec, load, 2000);
    const calls = store.burst(queues[0]!, { method: spec.method, timeoutMs: 20_000 }, 5);
    store.offer(queues, spec, load, 4000);
    assert.is(served(calls), calls.length);
  }),
);

test("a connection's raw writes keep their order in an overload", () => {
  const store = new ModelStore(30);
  const calls = store.offer([store.connect()], { method: "RawPut", signalMs: 500 }, 3, 3000);
  const tickets = calls.flatMap(({ ticket }) => ticket ?? []);
  assert.ok(calls.some(({ busy }) => busy !== undefined));
  assert.equal(
    tickets,
    tickets.toSorted((a, b) => a - b),
  );
});

test("raw calls and transactions of one connection both progress in an overload", () => {
  for (const raw of ["RawPut", "RawGet"] as const) {
    const store = new ModelStore(10);
    const queue = store.connect();
    const methods = [raw, "KvPrewrite"] as const;
    const calls: ModelCall[][] = [[], []];
    for (let ms = 0; ms < 6000; ms += 3) {
      methods.forEach((method, i) =>
        calls[i]!.push(store.send(queue, { method, timeoutMs: 1000 })),
      );
      store.run(3);
    }
    const counts = calls.map((some) => served(some.slice(1000)));
    assert.ok(5 * Math.min(...counts) > Math.max(...counts), `${raw}: ${counts.join(" and ")}`);
  }
});

test("reads with short signals do not get a connection's raw writes refused", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  const get = { ...GET, signalMs: 200 };
  assert.ok(store.offer([queue], get, 3, 1500).some(({ busy }) => busy !== undefined));
  const puts = store.burst(queue, { method: "RawPut", signalMs: 30_000 }, 200);
  store.offer([queue], get, 3, 2000);
  assert.is(served(puts), puts.length);
});

test("a slow store keeps its batches large unless deadlines are short", () => {
  const [large, small] = [30_000, 9000].map((timeoutMs) => {
    const store = new ModelStore(30);
    const calls = store.burst(store.connect(), { method: "KvPrewrite", timeoutMs }, 2500);
    store.run(5000);
    return calls.filter(({ startedMs }) => startedMs === calls[2000]!.startedMs).length;
  });
  assert.ok(large! > 100 && small! < 30, `${large} and ${small} writes in a turn`);
});

test("work that has begun starts at once behind any queue", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  store.burst(queue, GET, 2000);
  const specs: CallSpec[] = [
    { method: "KvCommit" },
    { method: "KvBatchRollback" },
    { method: "KVPessimisticRollback" },
    { method: "KvCheckTxnStatus" },
    { method: "KvResolveLock" },
    { method: "KvTxnHeartBeat" },
    { method: "KvPrewrite", fields: { forUpdateTs: 1n } },
    { method: "KvPessimisticLock", fields: { isFirstLock: false } },
  ];
  for (const spec of specs) assert.is(store.send(queue, spec).startedMs, 0, spec.method);
});

test("requests that wait for a lock leave its holder room for replies", () => {
  const store = new ModelStore(1000);
  const channel = { outbox: { room: 1 << 20, unsentBytes: 0 }, resume: () => undefined };
  const queue = new AdmissionQueue(store, new ReplyGate(channel, store.timers));
  const lock = (isFirstLock: boolean): CallSpec => ({
    method: "KvPessimisticLock",
    fields: { isFirstLock, returnValues: true },
  });
  store.latencyMs = 1000;
  store.burst(queue, lock(true), 100);
  const holder = [store.send(queue, lock(false)), store.send(queue, GET)];
  store.run(1);
  assert.equal([longestWait(holder), queue.size], [1, 96]);
});

test("a heartbeat extends the lock of a prewrite that still waits", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  store.burst(queue, GET, 1000);
  const fields = { startVersion: 1n << 40n, lockTtl: 3000, adviseLockTtl: 9000 };
  const prewrite = store.send(queue, { method: "KvPrewrite", fields });
  const beat = () => store.send(queue, { method: "KvTxnHeartBeat", fields });
  assert.ok(beat().isServed);
  store.run(2000);
  assert.is((prewrite.request as PrewriteRequest).lockTtl, 9000);
  assert.is(beat().startedMs, 2000);
});

test("max_execution_duration_ms counts from a request's arrival", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  store.burst(queue, GET, 1000);
  const late = store.send(queue, { ...GET, context: { maxExecutionDurationMs: 100 } });
  const timely = store.send(queue, { ...GET, timeoutMs: 2000 });
  store.run(2000);
  assert.equal([late.busy?.reason, late.startedMs], ["deadline is exceeded", undefined]);
  const { context } = timely.request as PrewriteRequest;
  assert.is(context?.maxExecutionDurationMs, 2000 - timely.startedMs!);
});

test("busy_threshold_ms refuses only a read that would wait longer, with an estimate", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  const send = (method: CallSpec["method"], busyThresholdMs: number) =>
    store.send(queue, { method, context: { busyThresholdMs } }).busy?.estimatedWaitMs;
  assert.is(send("KvGet", 1), undefined);
  store.burst(queue, GET, 3 * store.capacity(GET));
  store.run(2000);
  assert.ok(Math.abs(send("KvGet", 100)! - 1000) < 200);
  assert.equal([send("KvGet", 5000), send("KvPrewrite", 100)], [undefined, undefined]);
});

test("full queues stop and then refuse their own connection, but no other", () => {
  const store = new ModelStore(30);
  const [large, small] = [1, 2].map(() => store.connect());
  const put: CallSpec = { method: "RawPut", fields: { value: new Uint8Array(1 << 20) } };
  assert.is(store.burst(large!, put, 25).at(-1)!.busy, undefined);
  assert.equal([large!.isFull, small!.isFull], [true, false]);
  assert.match(store.burst(large!, put, 1000).at(-1)!.busy!.reason, "store 7 is overloaded");
  assert.ok(store.admission.statistics().waitingBytes < 66 << 20);
  assert.is(store.send(small!, GET).busy, undefined);
});

test("a store without memory refuses new data, and makes room with its newest waiting writes", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  const put: CallSpec = { method: "RawPut", fields: { value: new Uint8Array(1 << 20) } };
  const puts = store.burst(queue, put, 10);
  store.admission.lacksMemory = () => true;
  assert.ok(store.send(queue, put).busy);
  const get = store.send(queue, GET);
  store.admission.refuseWrites(3 << 20);
  assert.equal(
    [...puts, get].map(({ busy }) => busy !== undefined),
    [...Array(7).fill(false), true, true, true, false],
  );
});

test("large gets keep no scans out, and other scans do not keep out a flow's only one", () => {
  const store = new ModelStore(300);
  const [busy, other] = [store.connect(), store.connect()];
  store.latencyMs = 1000;
  store.scannedKeys = 1000;
  store.unfinishedReads = { small: 0, large: 128 };
  store.admission.turn();
  for (let round = 0; round < 2; round++) {
    const calls = [busy, other].map((queue) => store.burst(queue, { method: "KvScan" }, 17));
    store.run(500);
    const started = calls.map((some) => some.filter(({ ticket }) => ticket !== undefined).length);
    assert.ok(started[1]! >= 1 && started[0]! + started[1]! >= 16, started.join());
    assert.ok(started[0]! + started[1]! <= 17, started.join());
    store.run(4000);
    assert.is(served(calls.flat()), 34);
  }
  store.burst(busy, { method: "KvScan" }, 16);
  store.run(200);
  const only = store.send(other, { method: "KvScan" });
  assert.is(only.startedMs, only.sentMs);
});

test("scans wait for unfinished large reads only, and gets do not", () => {
  const store = new ModelStore(30);
  const queue = store.connect();
  store.latencyMs = 10_000;
  store.burst(queue, { method: "KvScan" }, 16);
  store.run(2000);
  store.unfinishedReads = { small: 0, large: 16 };
  store.admission.turn();
  const calls = [store.send(queue, { method: "KvScan" }), store.send(queue, GET)];
  store.run(50);
  assert.equal(
    calls.map((call) => call.ticket !== undefined),
    [false, true],
  );
  store.unfinishedReads = { small: 1000, large: 0 };
  store.run(50);
  assert.ok(calls[0]!.ticket !== undefined);
});

test("scans of few keys are not counted in a turn, and wait for no large reads", () => {
  const store = new ModelStore(300);
  const [reader, writer] = [[store.connect()], store.connect()];
  const scan: CallSpec = { method: "KvScan", timeoutMs: 500 };
  store.scannedKeys = 1;
  store.offer(reader, scan, 0.01, 100);
  store.burst(writer, { method: "RawPut" }, 20_000);
  store.unfinishedReads = { small: 0, large: 16 };
  const calls = store.offer(reader, scan, 0.3, 2000);
  store.run(500);
  assert.is(served(calls), calls.length);
});

test("a turn starts few scans of a connection whose scans have been large", () => {
  const store = new ModelStore(300);
  store.scannedKeys = 1000;
  const calls = store.burst(store.connect(), { method: "KvScan" }, 200);
  store.run(3000);
  assert.ok(calls.filter(({ startedMs }) => startedMs === calls[150]!.startedMs).length <= 6);
});

test("large writes get their share beside a busy connection's small ones", () => {
  const store = new ModelStore(300);
  store.burst(store.connect(), { method: "RawPut" }, 20_000);
  const bulk = store.burst(store.connect(), BULK, 500);
  store.run(2000);
  assert.ok(served(bulk) >= 0.8 * store.capacity(BULK), `${served(bulk)} are served`);
});

test("a small request waits for at most one request of a bulk load", () => {
  const store = new ModelStore(300);
  const service = [store.connect()];
  store.offer(service, GET, 0.02, 100);
  const bulk = store.burst(store.connect(), BULK, 500);
  const calls = store.offer(service, GET, 0.02, 2000);
  store.run(50);
  assert.ok(longestWait(calls) <= 2 + 1000 / store.capacity(BULK));
  assert.ok(served(bulk) >= 0.8 * 2 * store.capacity(BULK));
});

test("each priority gets several times the work of the next, and the lowest progresses", () => {
  const store = new ModelStore(300);
  const calls = [CommandPri.Low, CommandPri.Normal, CommandPri.High].map((priority) =>
    store.burst(store.connect(), { ...GET, context: { priority } }, 20_000),
  );
  store.run(500);
  const before = calls.map(served);
  store.run(1500);
  const [low, normal, high] = calls.map((some, i) => served(some) - before[i]!);
  assert.ok(low! > 0 && normal! > 4 * low! && high! > 4 * normal!, `${low}, ${normal}, ${high}`);
});

test("low priority runs at full speed on an idle store", () => {
  const [low, normal] = [LOW, {}].map((context) => {
    const store = new ModelStore(300);
    const calls = store.burst(store.connect(), { ...BULK, context }, 500);
    store.run(1000);
    return served(calls);
  });
  assert.ok(normal! > 0);
  assert.is(low, normal);
});

for (const job of [BULK, GET]) {
  test(`a ${job.method} of low priority yields only as far as others use the store`, () => {
    const shareBeside = (perSecond: number): number => {
      const store = new ModelStore(100);
      const capacity = store.capacity(job);
      const calls = store.burst(store.connect(), { ...job, context: LOW }, 2 * capacity);
      store.offer([store.connect()], GET, perSecond / store.capacity(GET), 2000);
      return served(calls) / 2 / capacity;
    };
    const [idle, busy] = [shareBeside(10), shareBeside(300)];
    assert.ok(idle >= 0.85 && busy > 0.05 && busy < 0.4, `it gets ${idle} and ${busy}`);
  });
}

test("no call of low priority fails below the capacity, however often others call", () => {
  for (const deadline of ["timeoutMs", "signalMs", "grpcTimeoutMs", "hiddenMs"]) {
    const store = new ModelStore(100);
    const [service, job] = [store.connect(), store.connect()];
    const calls: ModelCall[] = [];
    for (let ms = 0; ms < 3000; ms += 4) {
      store.send(service, GET);
      if (ms % 8 === 0)
        calls.push(...store.burst(job, { ...GET, context: LOW, [deadline]: 1000 }, 16));
      store.run(4);
    }
    store.run(1000);
    assert.is(served(calls), calls.length, deadline);
  }
});

test("without overload control requests start in order, and none is refused early", () => {
  const store = new ModelStore(30, { ranks: false, assumedDeadlineMs: 0 });
  const queue = store.connect();
  const calls = store.offer([queue], { ...GET, signalMs: 500 }, 3, 2000);
  const tickets = calls.flatMap(({ ticket }) => ticket ?? []);
  assert.equal(
    tickets,
    tickets.toSorted((a, b) => a - b),
  );
  assert.is(store.admission.statistics().refused.overload, 0);
  const put: CallSpec = { method: "RawPut", fields: { value: new Uint8Array(1 << 20) } };
  assert.match(store.burst(queue, put, 300).at(-1)!.busy!.reason, "store 7 is overloaded");
});

test.run();
