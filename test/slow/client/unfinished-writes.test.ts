/** Pessimistic writes that still wait for their locks when their transaction is over. */
import * as assert from "uvu/assert";
import type { Ports } from "../../../client/core/ports.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: unfinished writes");

const cluster = new SimulatedCluster("unfinished writes");
const PESSIMISTIC = { pessimistic: true } as const;
const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);

/** Runs `story` while somebody else holds `b`, for half a second. `a` exists. */
const whileHeld = (story: (txn: TxnClient, ports: Ports) => Promise<void>): Promise<void> =>
  cluster.run(async (txn, ports) => {
    await txn.transaction((t) => t.put("a", "old"));
    const holder = await txn.begin(PESSIMISTIC);
    await holder.put("b", "held");
    const freed = ports.clock.sleep(500, undefined).then(() => holder.commit());
    await story(txn, ports);
    await freed;
    // Locks live for 20 seconds: whoever meets one that was left behind waits for as long.
    const begunMs = ports.clock.nowMs();
    await txn.transaction((t) => t.put("b", "new"), PESSIMISTIC);
    const tookMs = ports.clock.nowMs() - begunMs;
    assert.ok(tookMs < 1000, `b is locked for ${tookMs} ms`);
  });

test("a write that waits for its lock ends with the transaction, and locks nothing", () =>
  whileHeld(async (txn) => {
    const both = txn.transaction(
      (t) => Promise.all([t.insert("a", "new"), t.put("b", "mine")]),
      PESSIMISTIC,
    );
    await fails(both, "exists");
  }));

test("a write that waits when its transaction rolls back is told at once", () =>
  whileHeld(async (txn, { clock }) => {
    const transaction = await txn.begin(PESSIMISTIC);
    await transaction.put("c", "mine");
    const waiting = fails(transaction.put("b", "mine"), "misuse");
    await clock.sleep(100, undefined);
    const begunMs = clock.nowMs();
    await transaction.rollback();
    await waiting;
    assert.ok(clock.nowMs() - begunMs < 200);
  }));

test("a commit with a limit that is none changes nothing", () =>
  whileHeld(async (txn) => {
    const transaction = await txn.begin(PESSIMISTIC);
    await transaction.put("c", "mine");
    await fails(transaction.commit({ timeoutMs: Number.NaN }), "misuse");
    await transaction.rollback();
    await txn.transaction((t) => t.put("c", "other"), { ...PESSIMISTIC, timeoutMs: 500 });
  }));

test("a write that waits when its transaction commits fails, and is no part of it", () =>
  whileHeld(async (txn) => {
    const transaction = await txn.begin(PESSIMISTIC);
    await transaction.put("c", "mine");
    const waiting = fails(transaction.put("b", "mine"), "misuse");
    await transaction.commit();
    await waiting;
    const snapshot = await txn.snapshot();
    assert.is(text(await snapshot.get("c")), "mine");
    assert.is.not(text(await snapshot.get("b")), "mine");
  }));

test.run();
