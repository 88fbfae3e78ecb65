/** MVCC and raw keys on the storage engine of two nodes, without Raft (design note 019). */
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
import { backUp, ingest, read, sendSnapshot, verify, write } from "./serving.ts";
import { checkSummary, damageFrames, damageJob, damageRecord, damageTable } from "./damage.ts";
import { Model, type Region } from "./model.ts";
import { Node } from "./node.ts";
import {
  changed,
  importRequest,
  rawRead,
  rawWrite,
  someRange,
  someTimestamp,
  txnRead,
} from "./requests.ts";
import { Transactions } from "./transactions.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { sweep, type Swept } from "../../../engine/mvcc/sweep.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import { isSameIngestion, waitingTables } from "../../../engine/storage/lsm/staged.ts";
import { allTables } from "../../../engine/storage/lsm/version.ts";
import { ENTRY_WORK, ReadBudget } from "../../../engine/storage/read-budget.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { candidatesIn } from "../../../engine/store/gc/candidates.ts";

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
      const commitTs = model.unusedTimestamp();
      send(txn, storeCall("KvFlashbackToVersion", { ...fields, commitTs }));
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

// A node's background work, and the checks of its recovery and of its space.

/** A node that has more work than this, without new input, will never rest. */
const MAX_WORK = 20_000;

/** A leader has all that it needs to apply the region's whole log, whatever it has lost. */
function lead(node: Node, region: Region): Node {
  const text = (): string => `${node.name} needs a snapshot of its own region ${region.id}`;
  node.model.check("durability", node.catchUp(region), text);
  return node;
}

/** A copy of the disk loses power, perhaps again after a failed sync, and is then damaged. */
function probe(
  { model, disk, name, replicas }: Node,
  region: Region,
  isLeader: boolean,
  sent: readonly TikvCall[],
): void {
  const copy = new Node(model, disk.clone(), `${name}, after a power loss,`);
  for (const replica of replicas) copy.of(replica.region).durable = replica.durable;
  while (model.oneIn(3)) {
    copy.restart(model.oneOf("power", "process"));
    for (const one of model.regions) copy.catchUp(one);
    copy.advance(model.oneOf(1, 3));
    copy.disk.failSyncs(model.oneOf(0, 1));
    copy.advance(model.oneOf(1, 3, 10));
  }
  copy.restart("power");
  if (isLeader) lead(copy, region);
  if (!copy.catchUp(region)) return;
  verify(copy, region);
  const tables = [...allTables(copy.state.tree.version)].filter(({ table }) => table.size < 2000);
  for (let i = 0; i < 3 && tables.length > 0; i++) damageTable(copy, model.oneOf(...tables).table);
  damageFrames(copy);
  for (const { table } of tables.slice(-3)) checkSummary(copy, table);
  if (model.oneIn(2)) return sendChanged(copy, { ...region }, sent);
  const operations = region.log.slice(-10).flatMap((entry) => entry.operations);
  const puts = operations.filter((one) => one.type === "put");
  if (region.isRaw || puts.length === 0) return;
  for (const { key, value } of puts) damageRecord(model, key, value);
  // With a record malformed, misplaced or missing, a read is right or names the damage.
  const put = model.oneOf(...puts);
  const misplaced = Key(`${put.key.slice(0, 8)}\0${put.key.slice(9)}`);
  const other = model.oneOf<object>({ value: Uint8Array.of(0) }, { key: misplaced });
  copy.perform([put.cf === "default" ? { ...put, type: "delete" } : { ...put, ...other }]);
  collect(copy, region, 100, model.oneOf(0, 1));
  for (const call of Array.from({ length: 4 }, () => txnRead(model, region)))
    if (!call.method.startsWith("Mvcc")) read(copy, { ...region, isDamaged: true }, call);
  const all = { ...region.range, limit: region.keys.length, version: model.now };
  read(copy, { ...region, isDamaged: true }, storeCall("KvScan", all, { isolationLevel: 1 }));
}

/** Repeats writes, and reads, with one field changed. `region` is a copy, too. */
function sendChanged(copy: Node, region: Region, sent: readonly TikvCall[]): void {
  const { model } = copy;
  for (const call of sent.slice(-5).filter(({ method }) => !method.includes("Flashback"))) {
    write(copy, region, changed(model, region, call), true);
    read(copy, region, changed(model, region, (region.isRaw ? rawRead : txnRead)(model, region)));
  }
  verify(copy, region);
}

/** Sets the compaction filter, and sweeps up to `batches` batches. A replica that lags does too. */
function collect(node: Node, { bounds }: Region, limit: number, batches: number): void {
  const points = node.model.regions.map(({ id, safePoint }) => [id, Timestamp(safePoint)] as const);
  const [keyspaces, safePoint] = [new Map(points), Timestamp(node.model.now)];
  node.input({ type: "filter", cf: "write", filter: { type: "garbage", safePoint, keyspaces } });
  let swept: Pick<Swept, "next" | "within"> = { next: bounds.start };
  for (let i = 0; i < batches && swept.next !== undefined; i++) {
    const budget = new ReadBudget(
      batches === Infinity ? Infinity : 8 * limit * ENTRY_WORK,
      "write",
    );
    const view = stackView(stackOf(node.state), node.tables, budget);
    const range = { ...bounds, start: swept.next };
    const others = candidatesIn(stackOf(node.state), range, { safePoint, keyspaces }).stack;
    const candidates = stackView(others, node.tables, new ReadBudget(budget.limit, "write"));
    const options = { keyspaces, budget, within: swept.within, candidates };
    const batch = sweep(view, range, safePoint, limit, options);
    const { length } = batch.operations.filter(({ cf }) => cf === "write");
    node.model.check("convergence", length <= limit + 1, () => `a batch deletes ${length} keys`);
    node.perform(batch.operations);
    swept = batch;
  }
}

/** What a store does on its ticks. */
function maintain(node: Node): void {
  const { model } = node;
  if (model.oneIn(2)) node.disk.become(HEALTHY_DISK);
  for (const staged of waitingTables(node.state.tree)) {
    const { region, flushed } = node.replicas[staged.region - 1]!;
    const at = region.log.findIndex(
      ({ ingestion }) => ingestion && isSameIngestion(ingestion, staged),
    );
    if (at < flushed) node.input({ type: "unstage", staged });
  }
  for (const { table } of allTables(node.state.tree.version))
    if (model.oneIn(12)) node.input({ type: "purge", table });
  node.input({ type: "limit_merges", bytes: model.oneIn(4) ? 2000 : Infinity });
  node.input({ type: model.oneOf("rest", "retry") });
}

function rest(node: Node): void {
  maintain(node);
  node.input({ type: "retry" });
  node.freeze();
  node.advance(MAX_WORK);
  node.model.check("convergence", node.work.length === 0, () => `${node.name} never rests`);
}

/** After a whole sweep there is no garbage, and a node at rest has only the files that it needs. */
function checkLeaks(node: Node): void {
  const { model } = node;
  for (const region of model.regions) {
    lead(node, region);
    if (!region.isRaw) collect(node, region, 100, Infinity);
    verify(node, { ...region, isSwept: true });
  }
  rest(node);
  const { tree, log } = node.state;
  const files = node.disk.list();
  const needed = [...allTables(tree.version)].length + Math.min(log.segments.length, 3) + 1;
  const text = (): string => `${node.name} needs ${needed} files, and has ${files.join(" ")}`;
  model.check("disk space", files.length === needed, text);
}
