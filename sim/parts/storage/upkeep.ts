/** A node's background work, and the checks of its recovery and of its space. */
import { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { chunkOf, evaluateWrite, type MvccWrite } from "../../../engine/mvcc/calls.ts";
import { sweep, type Swept } from "../../../engine/mvcc/sweep.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import { isSameIngestion, waitingTables } from "../../../engine/storage/lsm/staged.ts";
import { allTables } from "../../../engine/storage/lsm/version.ts";
import { markerFile } from "../../../engine/storage/marker.ts";
import { ENTRY_WORK, ReadBudget } from "../../../engine/storage/read-budget.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { candidatesIn } from "../../../engine/store/gc/candidates.ts";
import { HEALTHY_DISK } from "../../disk/model.ts";
import { storeCall } from "../../workloads/protocol/store-round.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { damageDictionary, failReads, loseFiles, malformFrame } from "./bad-files.ts";
import { compareCursors, compareFeedScans, readSlowly } from "./readers.ts";
import { checkSummary, damageFrames, damageRecord, damageTable } from "./damage.ts";
import type { Region } from "./model.ts";
import { Node } from "./node.ts";
import { changed, rawRead, txnRead } from "./requests.ts";
import { read, verify, write } from "./serving.ts";
import { allows } from "../../../engine/base/features.ts";

/** A node that has more work than this, without new input, will never rest. */
const MAX_WORK = 20_000;

/** A leader has all that it needs to apply the region's whole log, whatever it has lost. */
export function lead(node: Node, region: Region): Node {
  node.model.check(
    "durability",
    node.catchUp(region),
    () => `${node.name} needs a snapshot of its own region ${region.id}`,
  );
  return node;
}

/** A copy of the disk loses power, perhaps again after a failed sync, and is then damaged. */
export function probe(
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
  readInOtherWays(copy, region);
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
  // Damage cannot bring a deleted record back. RCCheckTS would take its key for a newer version.
  const isStored = stackView(stackOf(copy.state), copy.tables).get(put.cf, put.key) !== undefined;
  const damaged = { ...put, ...(isStored ? other : { key: misplaced }) };
  copy.perform([put.cf === "default" ? { ...put, type: "delete" } : damaged]);
  collect(copy, region, 100, model.oneOf(0, 1));
  for (const call of Array.from({ length: 4 }, () => txnRead(model, region)))
    if (!call.method.startsWith("Mvcc")) read(copy, { ...region, isDamaged: true }, call);
  const all = { ...region.range, limit: region.keys.length, version: model.now };
  read(copy, { ...region, isDamaged: true }, storeCall("KvScan", all, { isolationLevel: 1 }));
  evaluateOnDamage(copy, region, sent);
}

/** Changes nothing, and draws from a stream of its own. */
function readInOtherWays(copy: Node, region: Region): void {
  const { model } = copy;
  const { random, world } = model;
  model.random = seededDraws(world.decisions, `storage/readers/${world.timeUs}`);
  const tables = [...allTables(copy.state.tree.version)].filter(({ table }) => table.size < 4000);
  if (tables.length > 0 && model.oneIn(2)) failReads(copy, model.oneOf(...tables).table);
  if (!region.isRaw) compareFeedScans(copy, region);
  model.oneOf(compareCursors, readSlowly)(copy, region);
  if (model.oneIn(3)) model.oneOf(loseFiles, malformFrame)(copy);
  damageDictionary(copy);
  model.random = random;
}

/** A write that meets a damaged record may be refused, but must not throw. */
function evaluateOnDamage(copy: Node, region: Region, sent: readonly TikvCall[]): void {
  const { bounds, range, rows, safePoint } = region;
  const maxTs = Timestamp(copy.model.now);
  const view = stackView(stackOf(copy.state), copy.tables);
  const locks = [...rows.values()].flatMap((row) => row.locks);
  const calls = [
    ...sent.slice(-5),
    storeCall("KvDeleteRange", range),
    storeCall("KvResolveLock", { startVersion: locks[0]?.startTs ?? maxTs }),
    storeCall("KvPrepareFlashbackToVersion", { ...range, version: maxTs, startTs: maxTs + 2n }),
  ] as MvccWrite[];
  for (const call of calls) {
    const chunk = chunkOf(view, call, bounds, bounds.start, Timestamp(safePoint));
    evaluateWrite(view, call, chunk, { bounds, maxTs });
  }
}

/** Repeats writes, and reads, with one field changed. `region` is a copy, too. */
function sendChanged(copy: Node, region: Region, sent: readonly TikvCall[]): void {
  const { model } = copy;
  // A store validates imports before they reach this layer.
  for (const call of sent.slice(-5).filter(({ method }) => !/Flashback|Import/.test(method))) {
    write(copy, region, changed(model, region, call), true);
    read(copy, region, changed(model, region, (region.isRaw ? rawRead : txnRead)(model, region)));
  }
  verify(copy, region);
}

/** Sets the compaction filter, and sweeps up to `batches` batches. A replica that lags does too. */
export function collect(node: Node, { bounds }: Region, limit: number, batches: number): void {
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
export function maintain(node: Node): void {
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

export function rest(node: Node): void {
  maintain(node);
  node.input({ type: "retry" });
  node.freeze();
  node.advance(MAX_WORK);
  node.model.check("convergence", node.work.length === 0, () => `${node.name} never rests`);
}

/** After a whole sweep there is no garbage, and a node at rest has only the files that it needs. */
export function checkLeaks(node: Node): void {
  const { model } = node;
  for (const region of model.regions) {
    lead(node, region);
    if (!region.isRaw) collect(node, region, 100, Infinity);
    verify(node, { ...region, isSwept: true });
  }
  rest(node);
  const { tree, log } = node.state;
  const files = node.disk.list().filter((file) => file !== (log.marker && markerFile(log.marker)));
  const needed = [...allTables(tree.version)].length + Math.min(log.segments.length, 3) + 1;
  model.check(
    "disk space",
    files.length === needed,
    () => `${node.name} needs ${needed} files, and has ${files.join(" ")}`,
  );
  checkCompression(node);
}

/** However a table has reached its level, it ends up with the codec that the settings name. */
function checkCompression({ model, name, state: { tree, config, log } }: Node): void {
  if (tree.stalled || tree.maxMergeBytes < Infinity) return;
  for (const { level, table } of allTables(tree.version)) {
    const codec = config.lsm.codecs[level];
    const mayBeZstd = allows(log.level, "zstd_tables");
    model.check(
      "tables",
      allows(model.level, "zstd_tables") || table.hasTriedZstd === undefined,
      () => `${name} has used zstd for table ${table.number} at feature level ${model.level}`,
    );
    if (level === 0 || codec === "none" || tree.damaged.has(table.number)) continue;
    const lacksZstd = codec === "zstd" && mayBeZstd && table.hasTriedZstd === undefined;
    model.check(
      "disk space",
      table.summary?.isCompressible !== true && !lacksZstd,
      () => `${name} leaves table ${table.number} without ${codec} in level ${level}`,
    );
  }
}
