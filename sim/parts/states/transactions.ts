/** Transactions and their readers. The version archive judges each read, and each outcome. */
import { equalBytes, Key } from "../../../engine/base/bytes.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { between, pick, sample, shuffled } from "../../base/random.ts";
import { show } from "../../checkers/protocol/match.ts";
import { safeTsIn } from "../../checkers/published-resolved-ts.ts";
import { allowedGc } from "../../checkers/safe-points.ts";
import { archiveOf } from "../../checkers/version-archive.ts";
import type { Node } from "../raft/stores.ts";
import type { Client, Script } from "./clients.ts";
import { type Range, RANGES } from "./placement.ts";

/** The first key of a range may be the border of a region. */
const keysOf = ({ key }: Range): Key[] => [key, Key(`${key}1`), Key(`${key}2`)];

/** The writes of a transaction in one range. */
interface Batch {
  readonly range: Range;
  readonly keys: readonly Key[];
  readonly mutations: readonly kv.Mutation[];
}

interface Txn {
  readonly batches: readonly Batch[];
  readonly startVersion: bigint;
  readonly primaryLock: Key;
  /** Zero in an optimistic transaction. */
  readonly forUpdateTs: bigint;
}

/** No other client resolves its locks, so the transaction must commit once it is prewritten. */
export function* transaction(client: Client, isPessimistic: boolean = client.oneIn(2)): Script {
  const { random, range: own } = client;
  const ranges = new Set([own, client.isAlone || client.oneIn(2) ? own : pick(random, RANGES)]);
  const batches = [...ranges].map((range): Batch => {
    const keys = sample(random, keysOf(range), between(random, 1, 2));
    const mutations = keys.map((key) =>
      kv.Mutation.make(client.oneIn(5) ? { op: kv.Op.Del, key } : { key, value: client.value() }),
    );
    return { range, keys, mutations };
  });
  const startVersion = client.timestamp();
  const forUpdateTs = isPessimistic ? client.timestamp() : 0n;
  const txn = { batches, startVersion, primaryLock: batches[0]!.keys[0]!, forUpdateTs };
  const isLocked = !isPessimistic || (yield* lock(client, txn));
  const [commitVersion, isOnePhase] = isLocked ? yield* prewrite(client, txn) : [0n, false];
  for (const { range, keys } of isOnePhase ? [] : batches) {
    const fields = { startVersion, commitVersion, keys };
    const ending = commitVersion === 0n ? "KvBatchRollback" : "KvCommit";
    const { error } =
      isLocked && client.oneIn(4)
        ? yield* client.send("KvResolveLock", fields, range)
        : yield* client.send(ending, fields, range);
    client.verify("records", error === undefined, () => `gets ${show(error)} as it ends`);
  }
  checkOutcome(client, txn, commitVersion);
}

function* lock(client: Client, { batches, ...txn }: Txn): Script<boolean> {
  for (const { range, keys } of batches) {
    for (const key of shuffled(client.random, keys)) {
      const mutations = [kv.Mutation.make({ op: kv.Op.PessimisticLock, key })];
      const waitTimeout = pick(client.random, [-1n, 300n, 1000n]);
      const { errors } = yield* client.send(
        "KvPessimisticLock",
        { ...txn, mutations, waitTimeout, lockTtl: 60_000 },
        range,
      );
      if (errors.length > 0) return false;
    }
  }
  return true;
}

/** Returns the commit timestamp, which is 0 after a conflict. */
function* prewrite(
  client: Client,
  { batches, ...txn }: Txn,
): Script<[commitTs: bigint, isOnePhase: boolean]> {
  const useAsyncCommit = !client.oneIn(3);
  const tryOnePc = useAsyncCommit && batches.length === 1 && client.oneIn(2);
  const secondaries = batches.flatMap(({ keys }) => keys).slice(1);
  const common = { ...txn, useAsyncCommit, tryOnePc, secondaries, lockTtl: 60_000 };
  const bounds: bigint[] = [];
  for (const { range, mutations } of batches) {
    const pessimisticActions = txn.forUpdateTs === 0n ? [] : mutations.map(() => 1 as const);
    const response = yield* client.send(
      "KvPrewrite",
      { ...common, mutations, pessimisticActions },
      range,
    );
    if (response.errors.length > 0) return [0n, false];
    if (response.onePcCommitTs > 0n) return [response.onePcCommitTs, true];
    bounds.push(response.minCommitTs);
  }
  return [
    bounds.includes(0n) ? client.timestamp() : bounds.reduce((a, b) => (a > b ? a : b)),
    false,
  ];
}

function checkOutcome(
  client: Client,
  { batches, startVersion, forUpdateTs }: Txn,
  commitTs: bigint,
): void {
  const archive = archiveOf(client.cluster.world);
  for (const { key, value } of batches.flatMap(({ mutations }) => mutations)) {
    if (archive.isUnknown(key)) continue;
    const versions = archive.versionsOf(key);
    const own = versions.find(({ startTs }) => startTs === startVersion);
    const isStored = (own?.commitTs ?? 0n) === commitTs && equalBytes(own?.value ?? value, value);
    client.verify(
      "records",
      isStored,
      () => `has the outcome ${commitTs}, but ${key} has ${show(own)}`,
    );
    const missed = versions.find(
      (one) => one.commitTs > (forUpdateTs || startVersion) && one.commitTs < commitTs,
    );
    client.verify("records", missed === undefined, () => `overwrites ${show(missed)} unseen`);
  }
}

/** Reads once on `node`: as the leader, as a follower, or at the safe timestamp. */
export function* readOn(client: Client, node: Node): Script {
  const { range, random, cluster } = client;
  const replica = range.replicaOn(node);
  if (replica === undefined) return;
  const safeTs = safeTsIn(node.machine.state!, replica);
  const staleRead =
    client.oneIn(3) && safeTs > (client.isAlone ? allowedGc(cluster.world).safePoint : 0n);
  const context = { staleRead, replicaRead: !staleRead && replica.raft.role !== "leader" };
  const version = staleRead ? safeTs : client.timestamp();
  const [keys, reverse] = [keysOf(range), client.oneIn(2)];
  const [startKey, endKey] = reverse
    ? [Key(`${range.key}6`), range.key]
    : [range.key, Key(`${range.key}6`)];
  const method = pick(random, ["KvGet", "KvBatchGet", "KvScan"] as const);
  const fields = {
    context,
    version,
    key: pick(random, keys),
    keys,
    startKey,
    endKey,
    reverse,
    limit: 100,
  };
  yield* client.attempt(node, client.callOf(node, method, fields));
}

/** When no client runs, no lock may be left, and a scan must equal the archive. */
export function* audit(client: Client): Script {
  const { key } = client.range;
  const [bounds, version] = [
    { startKey: key, endKey: Key(`${key}6`), limit: 1000, pageBytes: 1 << 20 },
    client.timestamp(),
  ];
  const { pairs, error } = yield* client.send("KvScan", { ...bounds, version });
  const found = error ?? pairs.find((pair) => pair.error !== undefined);
  client.verify("leftover locks", found === undefined, () => `finds ${show(found)}`);
}
