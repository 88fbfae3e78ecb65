/** A signal ends what it was given to, whatever that is waiting for. */
import { setImmediate as turn } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Answer, Transport } from "../../../client/core/ports.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { PessimisticLockResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: cancellation");

const CANCELLED = { ok: false, reason: "cancelled", code: 1, message: "cancelled" } as const;

/** A client whose stores give locks and say nothing else. */
function clientOfSilence(): TxnClient {
  const cluster = new ScriptedCluster();
  const { ports, script } = cluster;
  script.set("KvPessimisticLock", () => PessimisticLockResponse.make({ notFounds: [true] }));
  const tikv: Transport["tikv"] = (address, call, options) => {
    if (call.method === "KvPessimisticLock") return ports.transport.tikv(address, call, options);
    return new Promise<Answer<TikvReply>>((resolve) => {
      options.signal?.addEventListener("abort", () => resolve(CANCELLED));
    });
  };
  const clock = { ...ports.clock, sleep: () => new Promise<void>(() => {}) };
  const silent = { ...ports, clock, transport: { ...ports.transport, tikv } };
  return new TxnClient(new Cluster(silent, ["pd1:1"], "transactional"));
}

const WAITS: readonly (readonly [string, (t: Transaction) => Promise<unknown>])[] = [
  ["get", (t) => t.get("b")],
  ["batchGet", (t) => t.batchGet(["b", "c"])],
  ["scan", (t) => t.scan().next()],
];

for (const [name, wait] of WAITS) {
  test(`a signal of "transaction" ends a ${name} in its body, and no clean-up is waited for`, async () => {
    const controller = new AbortController();
    const { signal } = controller;
    let isWaiting = false;
    const body = async (t: Transaction): Promise<void> => {
      await t.put("a", "1");
      isWaiting = true;
      await wait(t);
    };
    const told = fails(
      clientOfSilence().transaction(body, { pessimistic: true, signal }),
      "cancelled",
    );
    await turn();
    assert.ok(isWaiting);
    controller.abort();
    await told;
  });
}

test("a rollback is waited for until its signal", async () => {
  const transaction = await clientOfSilence().begin({ pessimistic: true });
  await transaction.put("a", "1");
  const controller = new AbortController();
  const { signal } = controller;
  let ended = false;
  const rollback = transaction.rollback({ signal }).then(() => (ended = true));
  await turn();
  assert.not(ended);
  controller.abort();
  await rollback;
});

test("an operation that keeps failing ends at its timeout, and no earlier", async () => {
  const { ports } = new ScriptedCluster();
  const tikv: Transport["tikv"] = () =>
    Promise.resolve({ ok: false, reason: "lost", code: 14, message: "no answer" });
  const failing = { ...ports, transport: { ...ports.transport, tikv } };
  const client = new TxnClient(new Cluster(failing, ["pd1:1"], "transactional"));
  const startMs = ports.clock.nowMs();
  await fails(client.get("a", { timeoutMs: 8000 }), "timeout");
  assert.is(Math.round(ports.clock.nowMs() - startMs), 8000);
});

test.run();
