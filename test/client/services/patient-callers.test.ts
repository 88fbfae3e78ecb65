/** A mock store without any queue stalls once. Long calls must not make it look overloaded. */
import * as assert from "uvu/assert";
import { Ending } from "../../../engine/client/calls/signals.ts";
import type { Transport } from "../../../engine/client/ports.ts";
import { TxnClient } from "../../../engine/client/txn/txn-client.ts";
import { LOST } from "../../../sim/workloads/delayed-writes.ts";
import { suite } from "../../harness.ts";
import { MockCluster } from "../cost/mock-cluster.ts";

const test = suite("client: patient callers beside impatient ones");

const [STALL_MS, RESUME_MS, END_MS] = [3000, 4000, 12_000];
const [ROUND_TRIP_MS, SLOW_READ_MS] = [40, 1500];
const IMPATIENT = { timeoutMs: 500 };

type Call = (client: TxnClient, mock: MockCluster) => Promise<unknown>;

/** Returns the number of impatient calls that fail a second or more after the stall. */
async function lateFailures(patient: Call, impatient: Call): Promise<number> {
  const mock = new MockCluster("transactional", 1);
  const { transport } = mock.connect().ports;
  const tikv: Transport["tikv"] = async (to, call, options) => {
    const stallMs = to === "s1" && mock.nowMs >= STALL_MS ? Math.max(0, RESUME_MS - mock.nowMs) : 0;
    const isSlow = call.method === "KvGet" && call.request.key === "slow";
    const ms = stallMs + (isSlow ? SLOW_READ_MS : ROUND_TRIP_MS);
    await mock.sleep(Math.min(ms, options.timeoutMs));
    return ms >= options.timeoutMs ? LOST : transport.tikv(to, call, options);
  };
  const client = new TxnClient(
    mock.connect({ transport: { ...transport, tikv }, loadShedding: true }),
  );
  async function every(ms: number, count: number, call: () => Promise<unknown>): Promise<void> {
    const calls: Promise<unknown>[] = [];
    for (; mock.nowMs < END_MS; await mock.sleep(ms))
      calls.push(...Array.from({ length: count }, call));
    await Promise.all(calls);
  }
  let failures = 0;
  const counted = (): Promise<unknown> => {
    const isLate = mock.nowMs >= RESUME_MS + 1000;
    return impatient(client, mock).catch(() => (failures += Number(isLate)));
  };
  await mock.run(
    Promise.all([every(130, 1, () => patient(client, mock)), every(1000, 30, counted)]),
  );
  return failures;
}

test("short reads succeed after a stall beside slow ones", async () => {
  const short: Call = (client) => client.get("k", IMPATIENT);
  assert.is(await lateFailures((client) => client.get("slow"), short), 0);
});

for (const signal of [undefined, new Ending()])
  test(`puts succeed after a stall beside long transactions ${signal ? "with" : "without"} a signal`, async () => {
    const long: Call = (client, mock) =>
      client.transaction(
        async (transaction) => {
          for (let i = 0; i < 10; i++) {
            await transaction.get(`k${i}`);
            await mock.sleep(300);
          }
        },
        { signal },
      );
    assert.is(await lateFailures(long, (client) => client.put("k", "v", IMPATIENT)), 0);
  });

test("patient callers with a signal are not delayed once the impatient ones have left", async () => {
  let lastMs = Infinity;
  const timed: Call = async (client, mock) => {
    const startMs = mock.nowMs;
    await client.get("slow", { signal: new Ending() });
    lastMs = mock.nowMs - startMs;
  };
  await lateFailures(
    timed,
    async (client, { nowMs }) => nowMs < RESUME_MS && client.get("k", IMPATIENT),
  );
  assert.ok(lastMs < SLOW_READ_MS + ROUND_TRIP_MS, `the last read took ${lastMs} ms`);
});

test.run();
