/** The transactions of the workload `collections`, in every way of committing and isolating. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { clearRecords } from "../../../client/core/collections/clear.ts";
import { deleteRecord, insertRecord, putRecord } from "../../../client/core/collections/records.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { below, between, pick } from "../../base/random.ts";
import type { Answer, Observation, Writes } from "../../checkers/collections/calls.ts";
import { packed, recordKey } from "../../checkers/collections/model.ts";
import { modeOf, PATIENCE, TIMEOUT } from "../library.ts";
import { drawBounds, drawRead, rangeOf, type Read, recordRead } from "./queries.ts";
import { drawParcel, failsWith, IDS, report, reportUntilNow, type User } from "./user.ts";

interface Write {
  readonly change: Writes[number];
  readonly run: (to: Transaction | TxnClient) => Promise<void>;
}

type Step = Write | Read;

/** What a step has returned. A write that fails with `exists` leaves its transaction usable. */
type Result = Answer | "written" | "duplicate" | "record exists";

const ISOLATIONS = [
  [5, "snapshot"],
  [2, "serializable"],
  [1, "read_committed"],
] as const;

/** Most commit at once. The others outlast half a lease, a lease, or a whole build. */
const PAUSES_MS: readonly (readonly [weight: number, ms: number])[] = [
  [24, 0],
  [1, 600],
  [1, 1400],
];

/** Few lifetimes, so that a later put of the same value sometimes changes only the expiry. */
const LIFETIMES_MS = [undefined, undefined, undefined, 300, 2000];

/** More than one batch of a build. */
const LOADED_RECORDS = 280;

const isWrite = (step: Step): step is Write => "change" in step;

/** A few reads and writes, one after another or all at once. */
export async function transact(user: User): Promise<void> {
  const { random } = user;
  const isConcurrent =
    pickNamed(random, "calls", [
      [1, "in turn"],
      [1, "at once"],
    ]) === "at once";
  const pauseMs = pickNamed(random, "pause", PAUSES_MS, String);
  // Two ids make the steps meet each other.
  const ids = below(random, 3) === 0 ? [pick(random, IDS), pick(random, IDS)] : IDS;
  const steps: Step[] = [];
  for (let left = between(random, 1, 4); left > 0; left--) {
    const id = pick(random, ids);
    if (below(random, 4) === 0) steps.push(recordRead(user, id));
    steps.push(drawWrite(user, id, `${user.operation}.${left}`));
    if (below(random, 3) === 0) steps.push(drawRead(user, isConcurrent));
  }
  await inTransaction(user, async (t) => {
    const results = await runSteps(t, steps, isConcurrent);
    if (pauseMs > 0) await user.cluster.ports.clock.sleep(pauseMs, undefined);
    return await observationsOf(user, t, steps, results);
  });
}

/** One write through the client, which makes and repeats the transaction. */
export const writeDirectly = (user: User): Promise<void> =>
  drawWrite(user, pick(user.random, IDS), user.operation).run(user.txn);

export async function readSnapshot(user: User): Promise<void> {
  const reads = [drawRead(user), drawRead(user)];
  const snapshot = await user.txn.snapshot(undefined, TIMEOUT);
  // The connection may learn a later definition meanwhile.
  await user.cluster.ports.clock.sleep(pick(user.random, [0, 0, 0, 0, 0, 400]), undefined);
  for (const { query, run } of reads) {
    const answer = await run(snapshot);
    report(user, snapshot.timestamp, [{ type: "read", query, answer, writes: [] }]);
  }
}

export async function clear(user: User): Promise<void> {
  const { random, collection, layout, txn } = user;
  const bounds = drawBounds(random, IDS);
  const range = rangeOf(packed(collection), bounds);
  if (below(random, 2) === 0) {
    await clearRecords(txn, layout, range, PATIENCE);
    return;
  }
  await inTransaction(user, async (t) => {
    const answer = await clearRecords(t, layout, range, TIMEOUT);
    return [{ type: "read", query: { bounds }, answer, writes: [] }];
  });
}

/** Adds records that no other operation writes. Their ids lie between those of the others. */
export const load = ({ txn, layout, collection, operation }: User): Promise<unknown> =>
  txn.transaction((t) => {
    const puts = Array.from({ length: LOADED_RECORDS }, (_, i) => {
      const parcel = { stamp: operation, depot: "store", tags: [], aliases: [], rank: 0 };
      return putRecord(
        t,
        layout,
        recordKey(collection, `${IDS[i % IDS.length]!}${i}`),
        parcel,
        TIMEOUT,
      );
    });
    return allEnded(puts);
  }, PATIENCE);

function drawWrite({ random, collection, layout }: User, id: string, stamp: string): Write {
  const key = recordKey(collection, id);
  const kind = pick(random, ["put", "put", "put", "put", "insert", "delete"]);
  if (kind === "delete")
    return { change: [id, undefined], run: (to) => deleteRecord(to, layout, key, TIMEOUT) };
  const parcel = drawParcel(random, stamp);
  const options = { ...TIMEOUT, expireInMs: pick(random, LIFETIMES_MS) };
  const write = kind === "put" ? putRecord : insertRecord;
  return { change: [id, parcel], run: (to) => write(to, layout, key, parcel, options) };
}

/** What `body` has observed counts only if the transaction commits. */
async function inTransaction(
  user: User,
  body: (t: Transaction) => Promise<readonly Observation[]>,
): Promise<void> {
  const { random, txn, mix } = user;
  const isolation = pickNamed(random, "isolation", ISOLATIONS);
  const t = await txn.begin({ ...modeOf(random, mix).options, ...TIMEOUT, isolation });
  const seen = await body(t).catch(async (error: unknown) => {
    await t.rollback();
    if (failsWith(error, "refused", /has the index/))
      await reportUntilNow(user, t.startTs, { type: "refused write" });
    if (failsWith(error, "refused", /is not (built|ready)/))
      await reportUntilNow(user, t.startTs, { type: "unready write" });
    throw error;
  });
  await t.commit(TIMEOUT);
  // Each read of such a transaction has a timestamp of its own, which it does not tell.
  const isJudged = ({ type }: Observation): boolean =>
    type !== "read" || isolation !== "read_committed";
  report(user, t.startTs, seen.filter(isJudged));
}

async function runSteps(
  t: Transaction,
  steps: readonly Step[],
  isConcurrent: boolean,
): Promise<Result[]> {
  const run = (step: Step): Promise<Result> =>
    isWrite(step) ? step.run(t).then(() => "written", failedWrite) : step.run(t);
  if (isConcurrent) return await allEnded(steps.map(run));
  const results: Result[] = [];
  for (const step of steps) results.push(await run(step));
  return results;
}

function failedWrite(error: unknown): Result {
  if (!(error instanceof ClientError) || error.reason !== "exists") throw error;
  return keyFromBytes(error.key!).includes("\xfe") ? "duplicate" : "record exists";
}

async function observationsOf(
  user: User,
  t: Transaction,
  steps: readonly Step[],
  results: readonly Result[],
): Promise<Observation[]> {
  const seen: Observation[] = [];
  let writes: Writes = [];
  for (const [i, step] of steps.entries()) {
    const result = results[i]!;
    if (!isWrite(step))
      seen.push({ type: "read", query: step.query, answer: result as Answer, writes });
    else if (result === "written") writes = [...writes, step.change];
    else if (result === "duplicate")
      await reportUntilNow(user, t.startTs, { type: "duplicate", write: step.change, writes });
  }
  return [...seen, { type: "commit", writes }];
}

/** As `Promise.all`, but no call is left running after a failure. */
const allEnded = async <T>(calls: readonly Promise<T>[]): Promise<T[]> =>
  await Promise.allSettled(calls).then(() => Promise.all(calls));
