/** Reads outside of transactions: of now, of instants in the past, and of the clock alone. */
import type { Snapshot } from "../../../engine/client/snapshot.ts";
import type { Read } from "../../checkers/transactions/history.ts";
import { below, between, chance, pick } from "../../base/random.ts";
import { countOutcome } from "../../checkers/history.ts";
import { failureOf, PATIENCE, readerOf } from "../library.ts";
import { nameIn } from "./state.ts";
import type { TransactionKind } from "./state.ts";
import { readsOf, type Writer } from "./history-recorder.ts";
import { collect, rangeOf, scanned } from "./sets.ts";

/** Reads some keys of everything as of one instant, at times a past one, by any replica. */
export async function readSnapshot(writer: Writer): Promise<void> {
  const { workloadState, txn, random } = writer;
  const begin = workloadState.world.timeUs;
  const { instants } = workloadState;
  const stale = instants.length > 0 && chance(random, 300_000);
  // Mostly a recent one: its neighbours are still at work.
  const back = chance(random, 500_000) ? 10 : instants.length;
  const at = stale
    ? instants[instants.length - 1 - below(random, Math.min(back, instants.length))]
    : undefined;
  const reads: Read[] = [];
  let snapshot: Snapshot | undefined;
  const run = async (): Promise<void> => {
    snapshot = await txn.snapshot(at, {
      ...readerOf(random, workloadState.readers),
      ...PATIENCE,
    });
    const set = nameIn(workloadState.sets, random);
    if (chance(random, 300_000)) {
      const range = rangeOf(set, random);
      reads.push(...scanned(writer, set, await collect(snapshot, range), range));
      return;
    }
    const keys = [
      ...workloadState.lists.active.map(({ name }) => name),
      ...workloadState.registers.active.map(({ name }) => name),
      `${nameIn(workloadState.skews, random)}/a`,
    ];
    reads.push(...readsOf(keys, await snapshot.batchGet(keys, PATIENCE)));
  };
  const failure = await failureOf(run());
  countOutcome(
    workloadState.world,
    writer.name,
    "snapshot",
    failure === undefined ? "ok" : "refused",
  );
  if (failure !== undefined || snapshot === undefined) return;
  note(writer, "snapshot", { begin, startTs: snapshot.timestamp, stale, reads });
}

/** Asks for some timestamps, one after another. */
export async function readInstants(writer: Writer): Promise<void> {
  const { workloadState, txn, random } = writer;
  const count = pick(random, [2, between(random, 2, 6)]);
  for (let i = 0; i < count; i++) {
    const begin = workloadState.world.timeUs;
    let startTs = 0n;
    const run = async (): Promise<void> => {
      startTs = await txn.timestamp(PATIENCE);
    };
    const failure = await failureOf(run());
    countOutcome(
      workloadState.world,
      writer.name,
      "instants",
      failure === undefined ? "ok" : "refused",
    );
    if (failure !== undefined) return;
    note(writer, "instants", { begin, startTs, stale: false, reads: [] });
  }
}

interface Look {
  readonly begin: number;
  readonly startTs: bigint;
  readonly stale: boolean;
  readonly reads: readonly Read[];
}

function note(
  writer: Writer,
  transactionKind: TransactionKind,
  { begin, startTs, stale, reads }: Look,
): void {
  const { workloadState, name } = writer;
  writer.count += 1;
  workloadState.history.push({
    name: `${name}/${writer.count}`,
    client: name,
    begin,
    end: workloadState.world.timeUs,
    asked: Infinity,
    outcome: "ok",
    startTs,
    commitTs: undefined,
    pessimistic: false,
    stale,
    accesses: reads,
    transactionKind,
    how: "",
    reason: "",
  });
  if (!stale) workloadState.instants.push(startTs);
}
