/** Requests at the limits of a store: entry size, deadlines, API version and in-memory locks. */
import { Key } from "../../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../../engine/base/memcomparable.ts";
import * as idMap from "../../../../engine/base/id-map.ts";
import { APIVersion, Mutation, Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { ANY } from "../../../checkers/protocol/match.ts";
import { peersOf, useZones } from "./leaders.ts";
import { joinAll } from "../round.ts";
import { wakeUpModeOf } from "./pessimistic.ts";
import { lockPlain } from "./plain.ts";
import { settleAll } from "./resolver.ts";
import type { TxnRound } from "./txn-round.ts";

const TOO_LARGE = { regionError: { message: ANY, raftEntryTooLarge: Boolean } };
const MISMATCH = /storage\.api-version = 1/;

/** Each of these requests is rejected and changes nothing. */
export async function limitsRound(round: TxnRound): Promise<void> {
  await useZones(round);
  const key = round.oneOf(round.keys);
  const [{ machine, route }] = peersOf(round, key);
  const { startTs: startVersion } = await round.begin(key);
  const value = new Uint8Array(machine.config.region.maxEntryBytes + 1);
  const prewrite = { startVersion, primaryLock: key, mutations: [Mutation.make({ key, value })] };
  round.expectIfCalm(
    "an oversized prewrite",
    await round.callStore(machine, "KvPrewrite", prewrite, route),
    TOO_LARGE,
  );
  const raw = { key: encodeMemcomparable(key), value };
  round.expectIfCalm(
    "an oversized raw put",
    await round.callStore(machine, "RawPut", raw, route),
    TOO_LARGE,
  );
  const context = { apiVersion: APIVersion.V2, requestSource: "é€𝄞" };
  const mutations = [Mutation.make({ key, op: Op.Del })];
  round.expectIfCalm(
    "requests of API version 2",
    [
      await round.callStore(machine, "KvPrewrite", { ...prewrite, mutations, context }, route),
      await round.callStore(machine, "KvDeleteRange", { startKey: key, context }, route),
      await round.callStore(machine, "RawDelete", { key, context }, route),
    ],
    [{ errors: [{ abort: MISMATCH }] }, { error: MISMATCH }, { error: MISMATCH }],
  );
  await round.inspect();
  await round.check(false);
}

/** A lock request whose deadline passes while it waits is not granted. */
export async function deadlineRound(round: TxnRound): Promise<void> {
  await useZones(round);
  const key = round.oneOf(round.keys);
  const holder = await round.begin(key);
  await lockPlain(round, holder, [key]);
  const [{ machine, route }] = peersOf(round, key);
  const { startTs } = await round.begin(key);
  const request = {
    context: { maxExecutionDurationMs: 5 },
    mutations: [Mutation.make({ key, op: Op.PessimisticLock })],
    primaryLock: key,
    startVersion: startTs,
    forUpdateTs: startTs,
    wakeUpMode: wakeUpModeOf(true),
  };
  const release = async (): Promise<unknown> => {
    await round.sleep(50);
    const fields = { startVersion: holder.startTs, forUpdateTs: holder.forUpdateTs, keys: [key] };
    return round.send(key, "KVPessimisticRollback", fields);
  };
  const [response] = await joinAll([
    round.callStore(machine, "KvPessimisticLock", request, route),
    release(),
  ]);
  round.expectIfCalm("a lock request after its deadline", response, {
    regionError: { message: ANY, serverIsBusy: { reason: "deadline is exceeded" } },
  });
  await round.inspect();
  await round.check(false);
}

/** Pessimistic locks stay in memory up to the region's limit, and are replicated beyond it. */
export async function memoryLockRound(round: TxnRound): Promise<void> {
  await useZones(round);
  const first = round.oneOf(round.keys);
  const [{ machine, replica }] = peersOf(round, first);
  const { inMemory, regionBytes } = machine.config.pessimistic;
  const inMemoryLocks = (): number =>
    idMap.get(machine.state!.locks.held.tables, replica.region.id)?.locks.size ?? 0;
  round.keys = Array.from({ length: 9 }, (_, i) => Key(`${first}/${i}`.padEnd(regionBytes / 8)));
  const txn = await round.begin(first);
  const counts: number[] = [];
  for (const key of round.keys) {
    await lockPlain(round, txn, [key]);
    counts.push(inMemoryLocks());
  }
  round.expectIfCalm(
    "the number of in-memory locks after the first two and after all",
    [counts[0], counts[1], counts.at(-1)],
    inMemory ? [1, 2, (count: number) => count < round.keys.length] : [0, 0, 0],
  );
  await round.inspect();
  await settleAll(round);
  await round.check(true);
}
