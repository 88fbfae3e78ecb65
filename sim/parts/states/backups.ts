/**
 * Backups of one range. Each adds the changes since the last one, and must then equal the archive.
 */
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { DataFileRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { DataFileCursor } from "../../../engine/storage/backup-file/reader.ts";
import { joinedFile } from "../../../engine/storage/backup-file/writer.ts";
import { show } from "../../checkers/protocol/match.ts";
import { archiveOf, isSame, NEVER, valueAt } from "../../checkers/version-archive.ts";
import { perRun, type PerRun } from "../../kernel/run-state.ts";
import type { Client, Script } from "./clients.ts";

/** A backup's timestamp is also the id of its mark. */
interface Backup {
  readonly ts: bigint;
  readonly values: ReadonlyMap<string, Uint8Array | undefined>;
}

const NO_BASE: Backup = { ts: 0n, values: new Map() };
export const lastBackups: PerRun<Map<Key, Backup>> = perRun(() => new Map<Key, Backup>());

export function* backUp(
  client: Client,
  base: Backup = lastBackups(client.cluster.world).get(client.range.key) ?? NO_BASE,
): Script {
  const { world } = client.cluster;
  const [start, end, ts] = [client.range.key, Key(`${client.range.key}6`), client.timestamp()];
  const scan = { startKey: start, endKey: end, version: ts };
  const request = DataFileRequest.make({
    first: keyToBytes(start),
    limit: keyToBytes(end),
    maxBytes: 1 << 20,
    baseVersion: base.ts,
    baseMark: base.ts,
  });
  const { file } = yield* client.send("KvScan", { ...scan, file: request });
  if (file?.hasUnknownChanges === true) {
    yield* backUp(client, NO_BASE);
    return;
  }
  // The scan has met a lock, or has taken so long that the store has cut the file.
  if (file === undefined || !isSame(file.limit, request.limit)) return;
  const values = new Map(base.values);
  for (const at = new DataFileCursor(joinedFile("id", { start, end }, file.buffers)); at.next();)
    values.set(at.key, at.isPut ? at.bytes.slice(at.valueStart, at.valueEnd) : undefined);
  const archive = archiveOf(world);
  for (const { key } of archive.keys.values()) {
    if (!key.startsWith(start) || archive.isUnknown(key)) continue;
    const value = values.get(key);
    const isRight = archive.allows(key, { ts, from: ts, until: NEVER }, (change) =>
      isSame(value, valueAt(change, ts)),
    );
    client.verify(
      "backups",
      isRight,
      () => `has ${show(value)} for ${key} at ${ts}, with the base ${base.ts}`,
    );
  }
  const { isMarked } = yield* client.send("KvScan", { ...scan, file: { ...request, mark: ts } });
  client.verify("backups", isMarked, () => "cannot leave its mark");
  lastBackups(world).set(start, { ts, values });
}
