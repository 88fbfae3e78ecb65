/**
 * Records the transactions and snapshots of a program. It wraps the public methods and not
 * the messages, which show neither how much of a scan was used nor which attempt a read belongs to.
 */
import { type BytesLike, bytesOf, keyOf } from "../../client/core/bytes.ts";
import type { TransactionFacts } from "../../client/core/ports.ts";
import type { Body } from "../../client/core/txn/retries.ts";
import { ignoresLocks } from "../../client/core/reads/internals.ts";
import type { Snapshot } from "../../client/core/reads/snapshot.ts";
import type { Transaction } from "../../client/core/txn/transaction.ts";
import type { PutOptions } from "../../client/core/writes/transaction-options.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { callFaults } from "../../sim/frontends/proptest/calls/call-faults.ts";
import type { CallLine } from "../../sim/frontends/proptest/calls/reached.ts";
import { isBesideRecords } from "../../sim/frontends/proptest/collection-keys.ts";
import { type CallStack, captureStack } from "../callers.ts";
import { currentLine } from "../clients.ts";
import { inside, withContext } from "../context.ts";
import { type Activity, copyOf } from "./activity.ts";
import { fixed, noting, recordReads } from "./reads.ts";
import { type Recording, replace } from "./recording.ts";
import { recordWatches } from "./watches.ts";

/** The methods of a client that run one transaction, again after each conflict. */
const RETRYING = ["transaction", "transactionWithCommitTs", "put", "delete"];

const activities = new WeakMap<Transaction, Activity>();
/** For each call of a `RETRYING` method, which is known by its stack, the latest attempt. */
const attempts = new WeakMap<CallStack, Activity | undefined>();

/** The transaction whose function is running. */
function enclosing(): Activity | undefined {
  const stack = inside.getStore()?.stack;
  const attempt = stack && attempts.get(stack);
  return attempt?.state === "open" ? attempt : undefined;
}

export function recordClient(recording: Recording, process: string, client: TxnClient): void {
  recordReads(recording, client, () =>
    Object.assign(recording.begin("call", process, client, captureStack()), {
      within: enclosing(),
    }),
  );
  const notingErrors =
    (body: Body<unknown>): Body<unknown> =>
    (t) =>
      noting(recording, activities.get(t)!, "its body", (async () => await body(t))());
  for (const method of [...RETRYING, "begin", "deleteRange", "snapshot", "timestamp"]) {
    recording.wrap<unknown[], unknown>(client, method, async (proceed, ...args) => {
      const [stack, within] = [captureStack(), enclosing()];
      if (RETRYING.includes(method)) attempts.set(stack, undefined);
      if (typeof args[0] === "function") args[0] = notingErrors(args[0] as Body<unknown>);
      try {
        // A transaction is created later, and finds the stack in its context.
        const result = await withContext({ stack }, () => proceed(...args));
        if (method === "snapshot")
          Object.assign(recordSnapshot(recording, process, result as Snapshot), { stack, within });
        return result;
      } catch (error) {
        if (recording.isNewError(error))
          recording.addError(recording.begin("call", process, client, stack), method, error);
        throw error;
      }
    });
  }
  recordWatches(recording, process, client);
}

export function recordSnapshot(
  recording: Recording,
  process: string,
  snapshot: Snapshot,
): Activity {
  const activity = recording.begin("snapshot", process, snapshot);
  activity.readTs = snapshot.timestamp;
  recordReads(recording, snapshot, () => activity);
  replace<[bigint], Snapshot>(snapshot, "at", (proceed, timestamp) => {
    const other = proceed(timestamp);
    // A collection makes a plain copy of a snapshot for its own checks of an index.
    if (timestamp === snapshot.timestamp && !ignoresLocks(snapshot)) return other;
    const { within } = activity;
    Object.assign(recordSnapshot(recording, process, other), { stack: captureStack(), within });
    return other;
  });
  return activity;
}

export function recordTransaction(
  recording: Recording,
  process: string,
  t: Transaction,
  facts: TransactionFacts,
): void {
  const { options, lockTs } = facts;
  const here = inside.getStore();
  const activity = recording.begin("transaction", process, t, here?.stack);
  activities.set(t, activity);
  if (here?.stack !== undefined && attempts.has(here.stack)) {
    activity.repeats = attempts.get(here.stack);
    attempts.set(here.stack, activity);
  }
  activity.isolation = options.isolation ?? "serializable";
  if (options.isolation !== "read_committed") activity.readTs = t.startTs;
  activity.startTimestamps = lockTs === undefined ? [t.startTs] : [lockTs, t.startTs];
  recordReads(recording, t, () => activity);
  const writers = new Set<CallLine>();
  const noteWriter = (): void => {
    if (callFaults(recording.world).isEnabled) writers.add(currentLine());
  };
  recordWrites(recording, t, activity, noteWriter);
  facts.onWrite = (key, type, value) => {
    if (!isBesideRecords(key)) noteWriter();
    recording.add(activity, { type, key, value: value && copyOf(value), expireInMs: undefined });
  };
  recording.wrap<unknown[], unknown>(t, "commit", async (proceed, ...args) => {
    if (activity.state !== "open") return noting(recording, activity, "commit", proceed(...args));
    recording.setState(activity, "committing");
    try {
      return await withContext({ writers: [...writers] }, () => proceed(...args));
    } catch (error) {
      // The log has a line for a failed commit.
      recording.isNewError(error, activity);
      throw error;
    } finally {
      recording.setState(activity, "ended");
    }
  });
  recording.wrap<unknown[], void>(t, "rollback", (proceed, ...args) => {
    if (activity.state === "open") recording.setState(activity, "rolled back");
    return proceed(...args);
  });
}

function recordWrites(
  recording: Recording,
  t: Transaction,
  activity: Activity,
  noteWriter: () => void,
): void {
  for (const type of ["put", "insert", "delete"] as const) {
    recording.wrap<[BytesLike, BytesLike, PutOptions?], void>(t, type, async (proceed, ...args) => {
      const [key, given] = [fixed(args[0]), fixed(args[1])];
      noteWriter();
      await noting(recording, activity, type, proceed(...args));
      const value = type === "delete" ? undefined : copyOf(bytesOf(given));
      recording.add(activity, { type, key: keyOf(key), value, expireInMs: args[2]?.expireInMs });
    });
  }
  recording.wrap<[readonly BytesLike[]], void>(t, "lockKeys", async (proceed, ...args) => {
    args[0] = fixed(args[0]);
    await noting(recording, activity, "lockKeys", proceed(...args));
    for (const key of args[0]) recording.add(activity, { type: "lock", key: keyOf(key) });
  });
}
