/**
 * Calls below the capacity succeed, with more regions and clients than the simulator can afford. A
 * mock store serves its requests in order, also those whose callers have left.
 */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Ending } from "../../../../client/core/calls/signals.ts";
import type { Transport } from "../../../../client/core/ports.ts";
import { RawClient } from "../../../../client/core/raw/raw-client.ts";
import { CANCELLED } from "../../../../client/core/transport/call-failures.ts";
import { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import type { Context } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { LOST } from "../../../../sim/workloads/delayed-writes.ts";
import { suite } from "../../../harness.ts";
import { MockCluster, rowKey, ROWS } from "../../../rig/client/cost/mock-cluster.ts";
import { CALLS, type Clients } from "../../../rig/client/services/calls.ts";

const test = suite("client: load that is spread over regions and clients");

interface Setting {
  readonly kind: string;
  readonly regions: number;
  readonly clients: number;
  readonly deadlineMs: number;
  readonly deadlineBy: "option" | "signal";
}

/** Times are in deadlines. Calls go to the regions from `firstRegion` to `lastRegion` in turn. */
interface Load {
  readonly from: number;
  readonly until: number;
  readonly perDeadline: number;
  readonly firstRegion?: number;
  readonly lastRegion?: number;
}

/**
 * Starts a load, and returns for each of its deadlines the errors' texts, with "" for a success.
 */
type Offer = (load: Load) => Promise<string[][]>;

/** When the store answers a request that it gets at `now`, in deadlines. */
type Store = (now: number, regionId: number) => number;

async function withStore(
  setting: Setting,
  store: Store,
  body: (offer: Offer) => Promise<void>,
): Promise<void> {
  const { kind, regions, deadlineMs, deadlineBy } = setting;
  const isRaw = /raw|swap/.test(kind);
  const mock = new MockCluster(isRaw ? "raw" : "transactional", regions);
  const { transport } = mock.connect().ports;
  let startMs = Infinity;
  const queued: Transport["tikv"] = async (to, sent, options) => {
    const now = (mock.nowMs - startMs) / deadlineMs;
    const { regionId } = (sent.request as { readonly context: Context }).context;
    const ms = now < 0 || to !== "s1" ? 0 : (store(now, regionId) - now) * deadlineMs;
    await mock.sleep(Math.min(ms, options.timeoutMs), options.signal);
    if (options.signal?.aborted === true) return CANCELLED;
    return ms >= options.timeoutMs ? LOST : transport.tikv(to, sent, options);
  };
  const keyIn = (regionId: number): string => rowKey(Math.ceil(((regionId - 1) * ROWS) / regions));
  const clients = Array.from({ length: setting.clients }, (): Clients => {
    const cluster = mock.connect({ transport: { ...transport, tikv: queued } });
    return { raw: new RawClient(cluster), txn: new TxnClient(cluster) };
  });
  for (const one of clients) await mock.run(CALLS[kind]!.call(one, keyIn(1), {}));
  startMs = mock.nowMs;

  let calls = 0;
  function call(regionId: number): Promise<string> {
    const signal = new Ending();
    if (deadlineBy === "signal") void mock.sleep(deadlineMs).then(() => signal.abort());
    const options = deadlineBy === "signal" ? { signal } : { timeoutMs: deadlineMs };
    const client = clients[Math.floor(((++calls * Math.SQRT2) % 1) * clients.length)]!;
    return CALLS[kind]!.call(client, `${keyIn(regionId)}/${calls}`, options).then(() => "", String);
  }
  const offer: Offer = async ({
    from,
    until,
    perDeadline,
    firstRegion = 1,
    lastRegion = regions,
  }) => {
    const results = Array.from({ length: until - from }, (): Promise<string>[] => []);
    for (let i = 0; i < results.length * perDeadline; i++) {
      const waitMs = startMs + (from + i / perDeadline) * deadlineMs - mock.nowMs;
      if (waitMs > 0) await mock.sleep(waitMs);
      results[Math.floor(i / perDeadline)]!.push(
        call(firstRegion + (i % (lastRegion - firstRegion + 1))),
      );
    }
    return Promise.all(results.map((ofDeadline) => Promise.all(ofDeadline)));
  };
  await mock.run(body(offer));
}

/** The requests that a queue serves within a deadline. */
const CAPACITY = 100;
const ROUND_TRIP = 0.1;

function queue(): Store {
  let free = 0;
  return (now) => (free = Math.max(free, now) + 1 / CAPACITY) + ROUND_TRIP;
}

const errorsOf = (results: string[][]): string[] => results.flat().filter((text) => text !== "");

const GETS: Setting = {
  kind: "raw get",
  regions: 100,
  clients: 1,
  deadlineMs: 200,
  deadlineBy: "option",
};

test("below the capacity no call fails", () => {
  const anySetting = fc.record<Setting>({
    // Each of these is one request.
    kind: fc.constantFrom("raw get", "raw put", "raw delete range", "compare-and-swap", "get"),
    regions: fc.constantFrom(1, 3, 10, 100, 1000),
    clients: fc.constantFrom(1, 2, 5, 16),
    deadlineMs: fc.constantFrom(100, 500, 2000),
    deadlineBy: fc.constantFrom("option", "signal"),
  });
  const law = (setting: Setting): Promise<void> =>
    withStore(setting, queue(), async (offer) => {
      assert.equal(errorsOf(await offer({ from: 0, until: 2, perDeadline: 0.9 * CAPACITY })), []);
    });
  return fc.assert(fc.property(anySetting, law), {
    numRuns: Number(process.env["RUNS"] ?? 10),
    plugins: [fc.unbiased()],
    endOnFailure: true,
  });
});

for (const silent of [1, 3, 20])
  test(`${silent} silent regions do not delay a burst to the others of a distant store`, () =>
    withStore(
      GETS,
      (now, regionId) => (regionId <= silent ? Infinity : now + 0.9),
      async (offer) => {
        void offer({ from: 0, until: 8, perDeadline: 100, lastRegion: silent });
        const others = await offer({
          from: 4,
          until: 8,
          perDeadline: 100,
          firstRegion: silent + 1,
        });
        assert.equal(errorsOf(others), []);
      },
    ));

for (const roundTrip of [0.05, 0.8])
  test(`all calls succeed soon after a stall, at a round trip of ${roundTrip} deadlines`, () =>
    withStore(
      GETS,
      (now) => (now < 33 ? now : Math.max(now, 36)) + roundTrip,
      async (offer) => {
        void offer({ from: 0, until: 30, perDeadline: 2 });
        const results = await offer({ from: 30, until: 42, perDeadline: 200 });
        assert.equal(errorsOf(results.slice(6 + Math.round(2 * roundTrip))).length, 0);
      },
    ));

test.run();
