/**
 * MVCC and raw keys on the storage engine of two nodes, without Raft
 * (docs/design/simulator.md#parts).
 */
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { pickWeighted } from "../../base/random.ts";
import { encryptionChecker } from "../../checkers/encryption.ts";
import { show } from "../../checkers/protocol/match.ts";
import { SimulatedDisk } from "../../disk/disk.ts";
import { EncryptedDisk } from "../../disk/encrypted-disk.ts";
import { HEALTHY_DISK } from "../../disk/model.ts";
import type { World } from "../../kernel/world.ts";
import { storeCall } from "../../workloads/protocol/store-round.ts";
import { type PartRun, partSetting } from "../part.ts";
import { backUp } from "./backups.ts";
import { damageJob } from "./damage.ts";
import { Model, type Region } from "./model.ts";
import { Node } from "./node.ts";
import { importRequest, rawRead, rawWrite, someRange, someTimestamp, txnRead } from "./requests.ts";
import { ingest, read, sendSnapshot, write } from "./serving.ts";
import { Transactions } from "./transactions.ts";
import { checkLeaks, collect, lead, maintain, probe, rest } from "./upkeep.ts";

/** Each seed multiplies them by factors of its own. */
const WEIGHTS = {
  transaction: 20,
  request: 40,
  read: 40,
  "raw write": 6,
  import: 3,
  flashback: 1,
  "delete range": 1,
  "safe point": 2,
  gc: 4,
  freeze: 10,
  maintain: 3,
  work: 30,
  replicate: 6,
  "transfer leader": 2,
  snapshot: 3,
  destroy: 1,
  "power loss on a copy": 8,
  "disk errors": 1,
  restart: 2,
};
type Kind = keyof typeof WEIGHTS;

const MAX_LAYERS = 5;

export function storageLife(world: World): PartRun {
  const model = new Model(world, partSetting(world, "keys", 12, [4, 40]));
  const encryption = partSetting<string>(world, "encryption", "off", ["on", "varies", "varies"]);
  model.random = seededDraws(world.decisions, "storage");
  const { regions } = model;
  const nodes = ["node 1", "node 2"].map((name) => {
    const encrypted = new EncryptedDisk(() => model.random(), encryptionChecker(world, name));
    encrypted.changesMethod = encryption === "varies";
    const node = new Node(model, encryption === "off" ? new SimulatedDisk() : encrypted, name);
    node.disk.staleCaching = 0.5;
    node.restart("power");
    return node;
  });
  // A store gets no replica, and so writes no table, before its identity is synced.
  for (const node of nodes) node.advance(Infinity);
  const leaderOf = (region: Region): Node => lead(nodes[region.leader]!, region);
  const followerOf = (region: Region): Node => nodes[1 - region.leader]!;
  const snapshot = (region: Region): void =>
    sendSnapshot(leaderOf(region), followerOf(region), region);
  let told: string[] = [];
  /** The writes of each region since its safe point was set. */
  const sent = regions.map((): TikvCall[] => []);
  const send = (region: Region, call: TikvCall): void => {
    sent[region.id - 1]!.push(call);
    told.push(call.method, show(call.request), show(write(leaderOf(region), region, call)));
  };
  const clients = regions.map((region) => new Transactions(model, region, send));
  const importTimestamps: bigint[] = [];

  /** `txn` is a transactional region: `region`, unless that is raw. */
  const actions = (node: Node, region: Region, txn: Region): Record<Kind, () => unknown> => ({
    transaction: () => clients[txn.id - 1]!.run(),
    request: () => clients[txn.id - 1]!.step(),
    read() {
      const call = (region.isRaw ? rawRead : txnRead)(model, region);
      const reader = node.of(region).applied === region.log.length ? node : leaderOf(region);
      told.push(call.method, show(call.request));
      read(reader, region, call, model.oneOf(Infinity, 2000, 15_000));
      if (!region.isRaw && model.oneIn(5)) backUp(reader, region);
    },
    "raw write": () => send(regions[0]!, rawWrite(model, regions[0]!)),
    import() {
      importTimestamps.push(model.unusedTimestamp());
      const ts = model.oneOf(...importTimestamps.slice(-4).filter((one) => one > txn.safePoint));
      const [request, leader] = [importRequest(model, txn, ts), leaderOf(txn)];
      if (model.oneIn(2)) send(txn, { method: "KvImport", request });
      else ingest(leader, txn, request, () => leaderOf(txn) === leader);
    },
    flashback() {
      const range = someRange(model, txn);
      // The first key with a record becomes the primary, so that must not depend on garbage.
      if ((txn.rows.get(range.startKey)?.writes[0]?.commitTs ?? 0n) <= txn.safePoint) return;
      const version = someTimestamp(model, txn, range.startKey);
      if (version === 0n || version > model.now) return;
      const fields = { ...range, version, startTs: model.unusedTimestamp() };
      send(txn, storeCall("KvPrepareFlashbackToVersion", fields));
      send(
        txn,
        storeCall("KvFlashbackToVersion", { ...fields, commitTs: model.unusedTimestamp() }),
      );
    },
    "delete range": () => send(txn, storeCall("KvDeleteRange", someRange(model, txn))),
    "safe point"() {
      const ts = model.oneOf(model.now, someTimestamp(model, txn, model.oneOf(...txn.keys)));
      if (ts <= model.now) clients[txn.id - 1]!.advanceSafePoint(ts);
      sent[txn.id - 1] = [];
      collect(node, txn, 1, 0);
    },
    gc: () => collect(node, txn, model.oneOf(1, 5, 100), model.oneOf(0, 0, 0, 1, 3, Infinity)),
    freeze: () => node.state.tree.layers.length < MAX_LAYERS && node.freeze(),
    maintain: () => maintain(node),
    work: () => node.advance(model.oneOf(3, 10, 40)),
    replicate: () => followerOf(region).catchUp(region, region.log.length - model.oneOf(0, 0, 9)),
    "transfer leader"() {
      const { durable, isDestroyed } = followerOf(region).of(region);
      if (durable === region.log.length && !isDestroyed) region.leader ^= 1;
    },
    snapshot: () => snapshot(region),
    destroy: () => model.oneIn(3) && followerOf(region).destroy(region),
    "power loss on a copy"() {
      node.advance(model.oneOf(1, 2, 8));
      probe(node, region, nodes[region.leader] === node, sent[region.id - 1]!);
      for (const job of node.jobs) damageJob(node, job);
    },
    "disk errors"() {
      const failure = model.oneOf("spaceFailure", "writeFailure", "syncFailure");
      node.disk.become({ ...HEALTHY_DISK, [failure]: model.oneOf(0.02, 0.2) });
    },
    restart: () => node.restart(model.oneOf("power", "process")),
  });
  const weights = Object.entries(WEIGHTS).map(
    ([kind, weight]) => [weight * model.oneOf(1, 2, 2, 6), kind as Kind] as const,
  );

  return {
    steps: partSetting(world, "steps", 1000, [300, 3000]),
    meanGapUs: 10_000_000,
    step(random) {
      model.random = random;
      // Calculated and issued timestamps can be equal only within one millisecond.
      if (model.oneIn(4)) model.now += BigInt(model.oneOf(1, 1000, 120_000)) << 18n;
      const kind = pickWeighted(random, weights);
      const [node, region] = [model.oneOf(...nodes), model.oneOf(...regions)];
      told = [`(${node.name}, region ${region.id})`];
      actions(node, region, region.isRaw ? regions[1]! : region)[kind]();
      return [kind, told.join(" ")];
    },
    finish() {
      model.random = seededDraws(world.decisions, "storage/end");
      for (const node of nodes) node.disk.become(HEALTHY_DISK);
      nodes.forEach(rest);
      regions.forEach(snapshot);
      [...nodes, ...nodes].forEach(rest);
      nodes.forEach(checkLeaks);
    },
  };
}
