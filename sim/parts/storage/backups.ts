/** Makes the data files of a backup as a store does, and restores them on a new node. */
import { concatBytes, Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL as level } from "../../../engine/base/features.ts";
import { LogIndex } from "../../../engine/base/ids.ts";
import { DataFileRequest, type ScanResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { BackupMark, Region as Descriptor } from "../../../engine/protocol/gen/metapb.ts";
import { DataFileCursor } from "../../../engine/storage/backup-file/reader.ts";
import { joinedFile } from "../../../engine/storage/backup-file/writer.ts";
import { encodeDataFile } from "../../../engine/storage/lsm/jobs/staging-file.ts";
import { runDataFile } from "../../../engine/store/reads/data-file.ts";
import type { TaskStep } from "../../../engine/store/reads/task.ts";
import { matches, show } from "../../checkers/protocol/match.ts";
import { EMPTY_ROW, type Row, visiblePut } from "../../checkers/protocol/txn/records.ts";
import { SimulatedDisk } from "../../disk/disk.ts";
import { storeCall } from "../../workloads/protocol/store-round.ts";
import type { Region } from "./model.ts";
import { Node } from "./node.ts";
import { someRange, someTimestamp } from "./requests.ts";
import { taskOf, verify, writeFiles } from "./serving.ts";

/** Each file has exactly the changes of its range since the base. Locks are ignored. */
export function backUp(node: Node, region: Region): void {
  const { model } = node;
  const [{ safePoint, keys, rows }, { startKey, endKey }] = [region, someRange(model, region)];
  const [a, b] = [0, 1].map(() => someTimestamp(model, region, model.oneOf(...keys)));
  const [version, baseVersion] = [a!, b! < a! ? b! : 0n];
  const [maxBytes, sliceWork] = [model.oneOf(1, 300, 1e6), model.oneOf(100, 1000, 1e6)];
  const turn = {
    level,
    now: { monotonicMs: 0 },
    work: { config: { sliceWork } },
    safePoint,
    keyspaceSafePoints: [],
  };
  const backupMarks = [BackupMark.make({ id: 1n, ts: baseVersion })];
  const marked = { region: Descriptor.make({ backupMarks }), queuedAt: 0 };
  const changeOf = (key: Key): unknown[] => {
    const [put, old] = [version, baseVersion].map((ts) => visiblePut(rows.get(key)!, ts));
    return put === old ? [] : [[key, put !== undefined, put?.value, put?.expiresAtMs]];
  };
  let staged: Uint8Array = new Uint8Array();
  for (let start = startKey, end = start; start < endKey; start = end) {
    const file = {
      first: keyToBytes(start),
      limit: keyToBytes(endKey),
      baseVersion,
      baseMark: 1n,
      maxBytes,
    };
    const scan = { startKey: start, endKey, version, file: DataFileRequest.make(file) };
    const call = storeCall("KvScan", scan, { isolationLevel: 1 });
    let step = {
      type: "suspended",
      task: { ...taskOf(node, region, call), ...marked },
    } as TaskStep;
    while (step.type !== "done") step = runDataFile(turn as never, node.tables, step.task)!;
    const { limit, buffers, puts, deletes } = (step.reply.response as ScanResponse).file!;
    end = keyFromBytes(limit);
    const [bytes, entries] = [joinedFile("id", { start, end }, buffers), [] as unknown[]];
    for (const at = new DataFileCursor(bytes); at.next();)
      entries.push([at.key, at.isPut, at.bytes.slice(at.valueStart, at.valueEnd), at.expiresAt]);
    const changes = keys.filter((key) => key >= start && key < end).flatMap(changeOf);
    const fits = end > start && puts + deletes === entries.length && entries.length <= maxBytes;
    const text = (): string => `${show(scan)} saves ${show(entries)}, not ${show(changes)}`;
    model.check("backups", fits && matches(changes, entries), text);
    staged = concatBytes([staged, ...encodeDataFile(bytes, staged.length)]);
  }
  if (baseVersion > 0n || !model.oneIn(3)) return;

  const [fresh, commitTs] = [new Node(model, new SimulatedDisk(), "a restored node"), model.now];
  const { startKey: start, endKey: end } = someRange(model, region);
  const restored = keys.map((key): [Key, Row] => {
    const isCovered = key >= start && key >= startKey && key < end && key < endKey;
    const { value, expiresAtMs = 0 } = (isCovered && visiblePut(rows.get(key)!, version)) || {};
    const put = { op: 0, startTs: commitTs, commitTs, expiresAtMs } as const;
    return [key, { ...EMPTY_ROW, writes: value === undefined ? [] : [{ ...put, value }] }];
  });
  const limits = { dataBytes: staged.length, maxKeyBytes: Infinity, maxPairBytes: Infinity };
  const restore = { prefix: Key(""), start, end, commitTs, ...limits };
  fresh.restart("power");
  const ticket = fresh.expect((event) => {
    if (event.type === "built" && event.tables[0]) fresh.restore(region, LogIndex(1), event.tables);
  });
  const build = { type: "build", ticket, bytes: staged.length, restore } as const;
  writeFiles(fresh, [staged], ([file]) => fresh.input({ ...build, file: file! }));
  fresh.advance(Infinity);
  verify(fresh, { ...region, rows: new Map(restored), isSwept: true });
}
