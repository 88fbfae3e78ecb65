/** One application's calls behave alike embedded, on a cluster and simulated. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { getEventListeners } from "node:events";
import * as assert from "uvu/assert";
import { ClientError, codecs, connectTxn, subspace } from "../../../client/index.ts";
import type { TraceMessage, TxnClient } from "../../../client/index.ts";
import { open } from "../../../embedded/index.ts";
import { simulate } from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: all modes");

/** `hot-keys.test.ts` has 200. */
const CALLS = 12;

const numbers = subspace("numbers", { key: ["string", "integer"], value: codecs.json<number>() });
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const sorted = async (calls: Promise<number>[]): Promise<number[]> =>
  (await Promise.all(calls)).toSorted((a, b) => a - b);

async function hotKeysSucceed(client: TxnClient): Promise<void> {
  for (const isolation of ["snapshot", "serializable"] as const) {
    const calls = upTo(CALLS).map(() =>
      client.transaction(
        async (t) => {
          const old = (await numbers.get(t, [isolation, 0])) ?? 0;
          await numbers.put(t, [isolation, 0], old + 1);
          return old;
        },
        { isolation },
      ),
    );
    assert.equal(await sorted(calls), upTo(CALLS));
  }
  const calls = upTo(CALLS).map((i) =>
    client.transaction(
      async (t) => {
        let count = 0;
        for await (const _ of numbers.scan(t, { prefix: ["row"] })) count += 1;
        await numbers.insert(t, ["row", i], count);
        return count;
      },
      { isolation: "serializable" },
    ),
  );
  assert.equal(await sorted(calls), upTo(CALLS));
}

async function watchSeesClear(client: TxnClient): Promise<void> {
  const { commitTs } = await client.transactionWithCommitTs(async (t) => {
    for (const i of upTo(3)) await numbers.put(t, ["cleared", i], i);
  });
  assert.equal(await numbers.getWithCommitTs(client, ["cleared", 1]), { value: 1, commitTs });
  assert.is(await numbers.clear(client, { prefix: ["cleared"] }), 3);
  const events = numbers.watch(client, { from: commitTs });
  const { value: event } = await events.next();
  await events.return();
  assert.equal(
    event?.changes.map(({ deleted, previous }) => deleted && previous),
    upTo(3),
  );
}

async function callsAreTraced(client: TxnClient): Promise<void> {
  const seen: string[] = [];
  const note = (message: unknown): void => {
    const { operation, key } = message as TraceMessage;
    if (key === "traced") seen.push(operation);
  };
  subscribe("tracing:rutile:asyncEnd", note);
  await client.put("traced", "x");
  await client.get("traced");
  await client.delete("traced");
  unsubscribe("tracing:rutile:asyncEnd", note);
  assert.equal(seen, ["put", "get", "delete"]);
}

async function errorNamesCaller(client: TxnClient): Promise<void> {
  await client.put("taken", "x");
  try {
    await client.transaction((t) => t.insert("taken", "y"));
    assert.unreachable();
  } catch (error) {
    assert.ok(error instanceof ClientError);
    assert.match(error.stack ?? "", "errorNamesCaller");
  }
}

async function signalIsShared(client: TxnClient): Promise<void> {
  const { signal } = new AbortController();
  await Promise.all(upTo(CALLS).map((i) => client.put(`shared/${i}`, "x", { signal })));
  assert.is(getEventListeners(signal, "abort").length, 0);
}

async function application(client: TxnClient): Promise<void> {
  for (const phrase of [
    hotKeysSucceed,
    watchSeesClear,
    callsAreTraced,
    errorNamesCaller,
    signalIsShared,
  ])
    await phrase(client);
}

async function withoutWarnings(run: () => Promise<unknown>): Promise<void> {
  const warnings: string[] = [];
  const note = ({ message }: Error): void => void warnings.push(message);
  process.on("warning", note);
  await run().finally(() => process.off("warning", note));
  assert.equal(warnings, []);
}

test("embedded, where await using closes the database", async () => {
  const opened = await open(":memory:", { log: () => undefined });
  {
    await using database = opened;
    await withoutWarnings(() => application(database.client));
  }
  await fails(opened.client.get("taken"), "cancelled");
});

test("on a cluster, where await using closes the connection", async () => {
  const cluster = await startSmallCluster();
  const connected = connectTxn(cluster.pd);
  try {
    await using connection = connected;
    await withoutWarnings(() => application(connection.client));
  } finally {
    await cluster.stop();
  }
  await fails(connected.client.get("taken"), "cancelled");
});

test("simulated", () =>
  withoutWarnings(() =>
    simulate(({ txn }) => application(txn), {
      seed: 1,
      faults: [],
      stores: 1,
      members: 1,
      settings: "usual",
    }),
  ));

test.run();
