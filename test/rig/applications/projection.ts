/** A projector watches the lines of orders, and stores the revenue together with a checkpoint. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  ClientError,
  codecs,
  subspace,
  type Transaction,
  type TxnClient,
} from "../../../client/index.ts";
import { arbitraryScenario } from "../../../proptest/arbitrary.ts";
import { simulate, type SimulatedProcess } from "../../../proptest/index.ts";
import { type Application, application, finish, list, mayFail, retry } from "./application.ts";

const BUGS = [
  {
    id: "gap-after-scan",
    description: "After the first scan, the watch starts at the present and not at the scan.",
    source: "https://github.com/abronan/libkv/issues/15",
  },
  {
    id: "checkpoint-first",
    description: "The checkpoint is saved before its event is applied.",
    source: "https://github.com/kurrent-io/KurrentDB/issues/1301",
  },
  {
    id: "checkpoint-within-event",
    description:
      "Each change commits with the checkpoint, so resuming skips the rest of its event.",
    source: "https://github.com/kragniz/python-etcd3/issues/729",
  },
  {
    id: "total-kept-on-retry",
    description: "A total in memory grows inside the transaction, and again when that is repeated.",
    source: "https://github.com/stellar/wallet-backend/issues/534",
  },
] as const;
type BugId = (typeof BUGS)[number]["id"] | undefined;

const lines = subspace("lines", { key: ["string", "integer"], value: codecs.json<number>() });
const revenue = subspace("revenue", { key: ["string"], value: codecs.json<number>() });
const checkpoints = subspace("checkpoints", { key: ["string"], value: codecs.text });
const SHOP: [string] = ["shop"];

const checkpointOf = async (from: Transaction | TxnClient): Promise<bigint> =>
  BigInt((await checkpoints.get(from, SHOP)) ?? 0);

const sumOf = (entries: readonly { readonly value: number | undefined }[]): number =>
  entries.reduce((sum, { value }) => sum + (value ?? 0), 0);

async function add(t: Transaction, amount: number): Promise<void> {
  await revenue.put(t, SHOP, ((await revenue.get(t, SHOP)) ?? 0) + amount);
}

/** Runs `update` and moves the checkpoint to `ts`, unless it is there already. */
const advance = (
  p: SimulatedProcess,
  ts: bigint,
  update?: (t: Transaction) => Promise<void>,
): Promise<void> =>
  retry(p, () =>
    p.txn.transaction(async (t) => {
      if ((await checkpointOf(t)) >= ts) return;
      await update?.(t);
      await checkpoints.put(t, SHOP, String(ts));
    }),
  );

async function rebuild(p: SimulatedProcess): Promise<bigint> {
  const ts = await p.txn.timestamp();
  const total = sumOf(await list(lines.scan(await p.txn.snapshot(ts))));
  await advance(p, ts, (t) => revenue.put(t, SHOP, total));
  return ts;
}

async function project(
  p: SimulatedProcess,
  isEnd: (ts: bigint) => boolean,
  bug: BugId,
): Promise<void> {
  const saved = await checkpointOf(p.txn);
  const start = saved === 0n ? await rebuild(p) : saved;
  const from = saved === 0n && bug === "gap-after-scan" ? undefined : start;
  let total = bug === "total-kept-on-retry" ? ((await revenue.get(p.txn, SHOP)) ?? 0) : 0;
  try {
    for await (const { commitTs, changes } of lines.watch(p.txn, { from, progress: true })) {
      if (changes.length === 0) {
        if (!isEnd(commitTs)) continue;
        await advance(p, commitTs);
        return;
      } else if (bug === "checkpoint-first") {
        await advance(p, commitTs);
        await p.txn.transaction((t) => add(t, sumOf(changes)));
      } else if (bug === "checkpoint-within-event") {
        for (const { value } of changes) {
          await p.txn.transaction(async (t) => {
            await add(t, value ?? 0);
            await checkpoints.put(t, SHOP, String(commitTs));
          });
        }
      } else if (bug === "total-kept-on-retry") {
        await advance(p, commitTs, (t) => revenue.put(t, SHOP, (total += sumOf(changes))));
      } else {
        await advance(p, commitTs, (t) => add(t, sumOf(changes)));
      }
    }
  } catch (error) {
    if (error instanceof ClientError && ["expired", "gap"].includes(error.reason)) await rebuild(p);
    throw error;
  }
}

const check = (txn: TxnClient): Promise<void> =>
  txn.transaction(async (t) => {
    const checkpoint = await checkpointOf(t);
    let expected = 0;
    // An order with an unknown outcome may commit after the projector has stopped.
    for await (const { key } of lines.scan(t)) {
      const line = await lines.getWithCommitTs(t, key);
      if (line !== undefined && line.commitTs <= checkpoint) expected += line.value;
    }
    assert.equal(await revenue.get(t, SHOP), expected, "the revenue differs from the orders");
  });

const anyOrder = fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1, maxLength: 3 });
const anyTill = fc.array(anyOrder, { minLength: 1, maxLength: 10 });

export const projection: Application = application("projection", BUGS, (bug) =>
  fc.property(
    arbitraryScenario(),
    fc.array(anyTill, { minLength: 1, maxLength: 2 }),
    async (world, tills) => {
      await simulate(async (sim) => {
        const shop: { closedAt?: bigint } = {};
        const isEnd = (ts: bigint): boolean => shop.closedAt !== undefined && ts >= shop.closedAt;
        const projector = sim.process((p) => retry(p, () => project(p, isEnd, bug)), {
          restart: true,
        });
        const running = tills.map((orders) =>
          sim.process(async (p) => {
            for (const [order, prices] of orders.entries()) {
              await p.txn
                .transaction(async (t) => {
                  for (const [i, price] of prices.entries())
                    await lines.put(t, [`${p.name}/${order}`, i], price);
                })
                .catch(mayFail);
              await p.sleep(p.below(1000));
            }
          }),
        );
        await finish(sim, running);
        shop.closedAt = await retry(sim, () => sim.txn.timestamp());
        await projector;
        await retry(sim, () => check(sim.txn));
      }, world);
    },
  ),
);
