/** Clients of uploads, range deletions, flashbacks, splits, the change feed and GC. */
import { Key } from "../../../engine/base/bytes.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { type ChangeDataEvent, ChangeDataRequest } from "../../../engine/protocol/gen/cdcpb.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { GCState } from "../../../engine/protocol/gen/pdpb.ts";
import { streamChecker } from "../../checkers/feed-streams.ts";
import { show } from "../../checkers/protocol/match.ts";
import { publishedOf } from "../../checkers/published-state.ts";
import { allowedGc, noteSafePoint, noteTransactionSafePoint } from "../../checkers/safe-points.ts";
import { archiveOf } from "../../checkers/version-archive.ts";
import { type Client, FIRST_ATTEMPTS, runningClients, type Script } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import { RANGES } from "./placement.ts";
import { precondition } from "../../checkers/preconditions.ts";
import { type PerRun, perRun } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";

/** Transactions do not write these keys, but their readers scan them. */
const bulkKeysOf = ({ range }: Client): Record<"startKey" | "endKey", Key> => ({
  startKey: Key(`${range.key}4`),
  endKey: Key(`${range.key}5`),
});

/** The uploads whose last chunk had no answer, or failed. They may still commit. */
const undeterminedUploads: PerRun<{ readonly key: Key; readonly commitVersion: bigint }[]> = perRun(
  () => [],
);

const isArchived = (world: World, key: Key, version: bigint): boolean =>
  archiveOf(world)
    .versionsOf(key)
    .some(({ commitTs }) => commitTs === version);

/** Makes one attempt, with two chunks. */
export function* upload(client: Client): Script {
  const [node, commitVersion] = [yield* client.leader(), client.timestamp()];
  const keys = ["0", "1"].map((end) => Key(bulkKeysOf(client).startKey + end));
  const uuid = commitVersion.toString(16).padStart(16, "0");
  const calls = keys.map((key, offset) => {
    const chunk = kv.UploadChunk.make({ uuid, offset, last: offset === 1 });
    const mutations = [kv.Mutation.make({ key, value: client.value() })];
    return client.callOf(node, "KvImport", { upload: chunk, commitVersion, mutations });
  });
  const { world } = client.cluster;
  for (const call of calls) {
    const response = yield* client.attempt<"KvImport">(node, call);
    if (response?.error !== "" && call === calls.at(-1))
      undeterminedUploads(world).push({ key: keys[0]!, commitVersion });
    if (response?.error !== "" || response.regionError !== undefined) return;
  }
  const isStored = (key: Key): boolean =>
    archiveOf(world).isUnknown(key) || isArchived(world, key, commitVersion);
  client.verify("ingestion", keys.every(isStored), () => "is acknowledged, but not stored");
}

export function* deleteRange(client: Client): Script {
  const { error } = yield* client.send("KvDeleteRange", bulkKeysOf(client));
  client.verify("protocol", error === "", () => `gets ${show(error)}`);
}

/** Closes the region, takes back the uploads since the safe point, and opens it again. */
export function* flashBack(client: Client): Script {
  const { world } = client.cluster;
  // A second flashback would take the region from the first.
  if ([...runningClients(world)].some((other) => other !== client && other.kind === client.kind))
    return;
  const version = (client.oldestTs = allowedGc(world).safePoint + 1n);
  const fields = { ...bulkKeysOf(client), version, startTs: client.timestamp() };
  const prepared = yield* client.send("KvPrepareFlashbackToVersion", fields);
  const { error, regionError } =
    prepared.error === ""
      ? yield* client.send("KvFlashbackToVersion", { ...fields, commitTs: client.timestamp() })
      : prepared;
  client.verify("protocol", error === "", () => `gets ${show(error)}`);
  // The flashback of an empty range leaves no record by which a store could recognize a retry.
  if (regionError !== undefined) yield* flashBack(client);
}

/** Splits the region where the client's range begins. */
export function* splitRegion(client: Client): Script {
  const { key, stored } = client.range;
  if (client.range === RANGES[0]) return;
  const { regions } = yield* client.send("SplitRegion", { splitKeys: [key] });
  client.verify("protocol", regions.at(-1)?.startKey === stored, () => `gets ${show(regions)}`);
}

/** Subscribes on the leader, until the subscription fails or has passed the end of the faults. */
export function* subscribe(client: Client): Script {
  const { cluster, range } = client;
  const { world } = cluster;
  if (client.oneIn(2)) client.oldestTs = allowedGc(world).safePoint + 1n;
  const node = yield* client.leader();
  const [{ machine }, { region }] = [node, range.replicaOn(node)!];
  const request = ChangeDataRequest.make({
    header: { clusterId: 1n, ticdcVersion: "8.5.0" },
    regionId: region.id,
    regionEpoch: region.regionEpoch,
    checkpointTs: client.oldestTs,
    startKey: range.stored,
    endKey: encodeKey(Key(`${range.key}3`)),
    requestId: 1n,
    complete: client.oneIn(2),
    knowsExpiry: true,
  });
  const [checker, ticket] = [streamChecker(world, client.name), machine.nextTicket++ as Ticket];
  const seen = { resolvedTs: 0n, failure: undefined as unknown };
  machine.streams.set(ticket, (effect) => {
    if (effect.action === "end") seen.failure = effect.message;
    if (effect.action !== "send") return;
    const { response } = effect.reply as { response: ChangeDataEvent };
    checker.received(response);
    seen.failure ??= response.events.find(({ event }) => event?.case === "error");
    seen.resolvedTs = response.resolvedTs?.ts ?? seen.resolvedTs;
    cluster.give(machine.node, { type: "stream", ticket, event: "writable" });
  });
  checker.sent(request);
  cluster.give(machine.node, {
    type: "stream",
    ticket,
    event: "opened",
    call: { method: "EventFeedV2", request },
  });
  let wantedTs = client.timestamp();
  while (machine.streams.has(ticket) && seen.failure === undefined && seen.resolvedTs < wantedTs) {
    yield* client.sleep();
    if (cluster.holds.length > 0) wantedTs = client.timestamp();
  }
  if (client.isAlone && !client.hasRivalJob)
    client.verify(
      FIRST_ATTEMPTS,
      seen.failure === undefined,
      () => `gets ${show(seen.failure)}, without a fault or a rival`,
    );
  if (machine.streams.delete(ticket))
    cluster.give(machine.node, { type: "stream", ticket, event: "cancelled" });
}

/** Only running clients have locks, so GC may collect up to the oldest of them. */
export function advanceSafePoint({ world, pd }: Cluster): void {
  // An import leaves no lock that GC could resolve, so its caller must hold the safe point back.
  const uploads = undeterminedUploads(world).filter(
    ({ key, commitVersion }) => !isArchived(world, key, commitVersion),
  );
  precondition(world, "GC of short runs", "no upload may still commit", uploads.length === 0);
  const oldest = [
    ...Array.from(runningClients(world), ({ oldestTs }) => oldestTs),
    ...uploads.map(({ commitVersion }) => commitVersion),
  ].reduce<bigint>((least, ts) => (ts < least ? ts : least), pd.lastTs);
  const safePoint = oldest - 1n;
  if (safePoint <= allowedGc(world).safePoint) return;
  pd.gcState = GCState.make({ txnSafePoint: safePoint, gcSafePoint: safePoint });
  publishedOf(world).txnSafePoint = safePoint;
  noteTransactionSafePoint(world, undefined, safePoint);
  noteSafePoint(world, safePoint);
}
