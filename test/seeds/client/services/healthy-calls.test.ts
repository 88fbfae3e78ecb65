/** Calls expire at a distant mock store that is not overloaded. The others must all succeed. */
import * as assert from "uvu/assert";
import { Timestamp } from "../../../../engine/base/timestamp.ts";
import { Ending } from "../../../../client/core/calls/signals.ts";
import type { Transport } from "../../../../client/core/ports.ts";
import { Cluster } from "../../../../client/core/routing/cluster.ts";
import { CANCELLED } from "../../../../client/core/transport/call-failures.ts";
import { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import { KeyError, LockInfo } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../../engine/protocol/services.ts";
import { LOST } from "../../../../sim/workloads/delayed-writes.ts";
import { suite } from "../../../harness.ts";
import { MockCluster } from "../../../rig/client/cost/mock-cluster.ts";

const test = suite("client: healthy calls beside expiring ones");

const [ROUND_TRIP_MS, DEADLINE_MS] = [150, 500];
const LOCK = LockInfo.make({ lockVersion: Timestamp(1_000_000_000n << 18n), lockTtl: 100_000 });

type Call = (options: { readonly signal: Ending }, index: number) => Promise<unknown>;

function keyOf({ method, request }: TikvCall): string | undefined {
  if (method === "KvPrewrite") return request.primaryLock;
  return method === "KvGet" ? request.key : undefined;
}

/** The key "locked" cannot be written. */
function serviceOf(delayMs: (call: TikvCall, nowMs: number) => number = () => 0) {
  const mock = new MockCluster("transactional", 1);
  const { ports } = mock.connect();
  const { transport } = ports;
  const tikv: Transport["tikv"] = async (to, call, options) => {
    const ms = ROUND_TRIP_MS + (to === "s1" ? delayMs(call, mock.nowMs) : 0);
    await mock.sleep(Math.min(ms, options.timeoutMs), options.signal);
    if (options.signal?.aborted === true) return CANCELLED;
    const answer = ms >= options.timeoutMs ? LOST : await transport.tikv(to, call, options);
    if (answer.ok && keyOf(call) === "locked")
      Object.assign(answer.reply.response, { errors: [KeyError.make({ locked: LOCK })] });
    if (answer.ok && call.method === "KvCheckTxnStatus")
      Object.assign(answer.reply.response, { lockTtl: LOCK.lockTtl, lockInfo: LOCK });
    return answer;
  };
  const delayed = { ...ports, transport: { ...transport, tikv } };
  const client = new TxnClient(new Cluster(delayed, ["pd1:1"], "transactional"));
  /** Returns the number of calls that fail. */
  async function offer(fromMs: number, count: number, gapMs: number, call: Call): Promise<number> {
    const calls = Array.from({ length: count }, async (_, i) => {
      await mock.sleep(fromMs + i * gapMs);
      const signal = new Ending();
      void mock.sleep(DEADLINE_MS).then(() => signal.abort());
      await call({ signal }, i);
    });
    return (await Promise.allSettled(calls)).filter(({ status }) => status === "rejected").length;
  }
  async function assertBurst(atMs: number, call: Call, expiring: Promise<number>): Promise<void> {
    void offer(0, 1, 0, call);
    assert.is(await mock.run(offer(atMs, 50, 0, call)), 0);
    assert.ok((await expiring) >= 10);
  }
  const get: Call = (options) => client.get("k", options);
  const put: Call = (options) => client.put("k", "v", options);
  return { mock, client, offer, assertBurst, get, put };
}

test("puts that time out behind a lock hold back no others", async () => {
  const { client, offer, assertBurst, put } = serviceOf();
  const locked = offer(0, 50, 50, (options) => client.put("locked", "v", options));
  await assertBurst(2000, put, locked);
});

test("transactions with too many calls for their time hold back no others", async () => {
  const { client, offer, assertBurst, put } = serviceOf();
  const long: Call = (options) =>
    client.transaction(async (transaction) => {
      for (let i = 0; i < 10; i++) await transaction.get(`k${i}`, options);
    }, options);
  await assertBurst(2000, put, offer(0, 50, 50, long));
});

for (const firstMs of [300, 1500])
  test(`slow reads hold back no others if the first takes ${firstMs} ms longer`, async () => {
    const { client, offer, assertBurst, get } = serviceOf((call) => Number(keyOf(call)) || 0);
    const slow: Call = (options, i) => client.get(String(i === 0 ? firstMs : 1500), options);
    await assertBurst(2000, get, offer(200, 50, 50, slow));
  });

const stall = (_: TikvCall, nowMs: number): number =>
  nowMs < 1000 ? 0 : Math.max(0, 3000 - nowMs);

for (const kind of ["get", "put"] as const)
  test(`a burst of ${kind}s succeeds right after a stall`, async () => {
    const { offer, assertBurst, [kind]: call } = serviceOf(stall);
    await assertBurst(3400, call, offer(0, 70, 50, call));
  });

test("a burst that was too large does not limit the next one", async () => {
  let freeMs = 0;
  const { offer, assertBurst, get } = serviceOf(
    (_, nowMs) => (freeMs = Math.max(freeMs, nowMs) + 6) - nowMs,
  );
  await assertBurst(1500, get, offer(200, 150, 0, get));
});

test("no call fails after a stall, however the round trips vary", async () => {
  let draws = 0;
  const { mock, offer, get } = serviceOf(
    (_, nowMs) => (nowMs >= 2000 && nowMs < 4000 ? 4000 - nowMs : 0) + ((++draws * 155) % 251),
  );
  const stalled = offer(0, 400, 10, get);
  assert.is(await mock.run(offer(4000, 300, 10, get)), 0);
  assert.ok((await stalled) >= 100);
});

test.run();
