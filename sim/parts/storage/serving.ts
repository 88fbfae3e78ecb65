/** Serves requests with the engine's code, moves tables between nodes, and lets the model judge. */
import { Term } from "../../../engine/base/ids.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { evaluateWrite, type MvccWrite, chunkOf } from "../../../engine/mvcc/calls.ts";
import { type ImportRequest, IsolationLevel, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Region as Descriptor } from "../../../engine/protocol/gen/metapb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { evaluate } from "../../../engine/raw/command.ts";
import {
  commandsOf,
  emptyWriteError,
  type RawWrite,
  writeReply,
} from "../../../engine/raw/request.ts";
import type { DiskOperation } from "../../../engine/storage/disk.ts";
import { buildTable } from "../../../engine/storage/lsm/jobs/unwritten.ts";
import { Pin } from "../../../engine/storage/lsm/pin.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import { reserve, stackOf } from "../../../engine/storage/state.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import type { KvOperation, StorageEffect } from "../../../engine/storage/types.ts";
import { defaultReads } from "../../../engine/store/defaults.ts";
import { encodeFrames } from "../../../engine/store/import/frames.ts";
import { START } from "../../../engine/store/reads/slice.ts";
import { type ReadTask, runTask } from "../../../engine/store/reads/task.ts";
import { storeCall } from "../../workloads/protocol/store-round.ts";
import type { Region } from "./model.ts";
import type { Node } from "./node.ts";

const MODE = { ttlEnabled: true };
const READS = defaultReads(0);

/** `node` is the leader, or a copy that applies the write without a log. */
export function write(node: Node, region: Region, call: TikvCall, isCopy: boolean = false): object {
  const { model } = node;
  const { bounds } = region;
  const commit = (operations: readonly KvOperation[]): void =>
    isCopy ? node.perform(operations) : model.commit(region, operations);
  const maxTs = Timestamp(call.method === "KvPrewrite" && !isCopy ? model.timestamp() : model.now);
  let reply: TikvReply | undefined;
  for (let from = bounds.start; reply === undefined; node.catchUp(region)) {
    const view = stackView(stackOf(node.state), node.tables);
    if (region.isRaw) {
      const [raw, seconds] = [call as RawWrite, Math.floor(model.nowMs / 1000)];
      const error = emptyWriteError(raw);
      if (error !== undefined) return writeReply(raw.method, error).response;
      const made = commandsOf(raw, MODE, seconds);
      const operations: KvOperation[] = [];
      const target = { get: view.get.bind(view), perform: operations.push.bind(operations) };
      const results = made.ok
        ? made.commands.map((one) => evaluate(one, target, MODE, seconds))
        : [];
      reply = made.ok ? writeReply(raw.method, "", results) : made.reply;
      commit(operations);
    } else {
      const chunk = chunkOf(view, call as MvccWrite, bounds, from, Timestamp(region.safePoint));
      const evaluated = evaluateWrite(view, call as MvccWrite, chunk, { bounds, maxTs });
      if (evaluated.operations.length > 0) commit(evaluated.operations);
      if (chunk.next === undefined || evaluated.isRefused) reply = evaluated.response;
      else from = chunk.next;
    }
  }
  model.judge(node.name, region, call, reply.response);
  return reply.response;
}

export function taskOf({ model, state }: Node, { bounds }: Region, call: TikvCall): ReadTask {
  const clocks = { nowSeconds: Math.floor(model.nowMs / 1000), oracleMs: model.nowMs };
  const snapshot = { stack: stackOf(state), locks: undefined, bounds, mode: MODE, ...clocks };
  return { call, snapshot, region: Descriptor.make(), at: START, bytes: 0 } as ReadTask;
}

/** With a small `sliceWork` the read is suspended, and pins its tables while the tree changes. */
export function read(
  node: Node,
  region: Region,
  call: TikvCall,
  sliceWork: number = Infinity,
): void {
  const { model } = node;
  const [before, now] = [{ ...region }, model.now];
  let task = taskOf(node, region, call);
  const pin = new Pin(task.snapshot.stack);
  const slice = (): void => {
    const step = runTask(task, node.tables, { ...READS, sliceWork });
    const [damage] = node.tables.takeDamage();
    model.check("tables", !damage, () => `${node.name}: ${damage?.file}: ${damage?.detail}`);
    const pins = node.pins.filter((other) => other !== pin);
    if (step.type === "done") model.judge(node.name, before, call, step.reply.response, now);
    else {
      ({ task } = step);
      pins.push(pin);
      node.later(slice);
    }
    if (pins.length !== node.pins.length) node.input({ type: "pin", pins: (node.pins = pins) });
  };
  slice();
}

/** Compares every record of a replica that has applied all entries. */
export function verify(node: Node, region: Region): void {
  const { keys, range } = region;
  const scan = { ...range, limit: keys.length, withExpiry: true };
  const context = { isolationLevel: IsolationLevel.RC };
  const get = (version: bigint): TikvCall => storeCall("KvBatchGet", { keys, version }, context);
  const records = keys.map((key) => storeCall("MvccGetByKey", { key }));
  const calls = region.isRaw
    ? ["default", "write"].map((cf) => storeCall("RawScan", { ...scan, cf }))
    : [...records, get(region.safePoint), get(node.model.now)];
  for (const call of calls) read(node, region, call);
}

export function sendSnapshot(from: Node, to: Node, region: Region): void {
  const { model } = from;
  const send = (event: StorageEffect): void => {
    if (event.type !== "extracted") return;
    const { tables, source, applyState } = event;
    const files = tables.map((table) => {
      const file = source
        ? buildTable(source, table, from.disk)
        : from.disk.read(tableFile(table.number), 0, table.size);
      return file.ok
        ? file.bytes
        : model.fail("tables", `${from.name} cannot send table ${table.number}`);
    });
    from.input({ type: "release", ticket });
    // Before the tables are ingested, the receiver may or may not have divided its own.
    if (!model.oneIn(4))
      to.input({ type: "expect", number: to.state.tree.nextNumber, range: region.bounds });
    writeFiles(to, files, (numbers) => {
      const { applied, floor } = to.of(region);
      if (applyState.applied <= Math.max(applied, floor))
        return to.input({ type: "discard", numbers });
      to.restore(
        region,
        applyState.applied,
        tables.map((table, i) => ({ ...table, number: numbers[i]! })),
      );
      if (to.catchUp(region)) verify(to, region);
    });
  };
  const ticket = from.expect((event) => from.later(() => send(event)));
  model.commit(region, []);
  from.catchUp(region);
  from.freeze();
  const options = { roomBytes: model.oneIn(4) ? 0 : Infinity, olderRuns: model.oneOf(0, 1, 5, 5) };
  from.input({ type: "extract", ticket, region: region.id, ...region.bounds, ...options });
}

/** Builds and stages tables. A leader ingests them if their versions are the newest. */
export function ingest(
  node: Node,
  region: Region,
  request: ImportRequest,
  isLeader: () => boolean,
): void {
  const { mutations, commitVersion: commitTs } = request;
  const versions = mutations.map((one) => ({
    ...one,
    commitTs,
    value: one.op === Op.Del ? undefined : one.value,
  }));
  const bytes = encodeFrames(versions, node.model.oneOf(100, 10_000), 0);
  const propose = (event: StorageEffect): void => {
    const conflicts = mutations.some(({ key }) => {
      const { locks, writes } = region.rows.get(key)!;
      return locks.length > 0 || (writes[0]?.commitTs ?? 0n) >= commitTs;
    });
    if (event.type !== "staged" || conflicts || commitTs <= region.safePoint || !isLeader()) return;
    node.model.commit(region, [], event.staged);
    node.model.judge(node.name, region, { method: "KvImport", request }, {});
    node.catchUp(region);
  };
  writeFiles(node, [bytes], (numbers) => {
    const ticket = node.expect((built) => {
      node.input({ type: "discard", numbers });
      if (built.type !== "built" || built.tables.length === 0) return;
      const id = { region: region.id, term: Term(region.leader + 1), id: node.expect(propose) };
      node.input({ type: "stage", staged: { ...id, tables: built.tables } });
    });
    node.input({ type: "build", ticket, file: numbers[0]!, bytes: bytes.length });
  });
}

export function writeFiles(
  node: Node,
  files: readonly Uint8Array[],
  then: (numbers: number[]) => void,
): void {
  const operations: DiskOperation[] = [];
  const numbers = files.map((bytes) => {
    const { state, number } = reserve(node.state);
    const file = tableFile(number);
    node.state = state;
    operations.push(
      { type: "create", file },
      { type: "append", file, bytes },
      { type: "sync", file },
    );
    return number;
  });
  const ticket = node.expect(({ type }) =>
    type === "files_written" ? then(numbers) : node.input({ type: "discard", numbers }),
  );
  node.input({ type: "files", ticket, operations: [...operations, { type: "sync_directory" }] });
}
