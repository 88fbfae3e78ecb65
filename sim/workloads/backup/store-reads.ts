/** The data files that a restore gives to the stores. */
import { inRange, type Key } from "../../../engine/base/bytes.ts";
import { Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { DataFileCursor } from "../../../engine/storage/backup-file/reader.ts";
import { noteCall, transactionAuthors } from "../../checkers/authors.ts";
import type { World } from "../../kernel/world.ts";

/** Tells the checkers which versions the file of a call stands for. */
export function noteDataFile(world: World, { method, request }: TikvCall): void {
  if (method !== "KvImport" || request.file === undefined) return;
  const { startKey, endKey } = request.range!;
  const prefix = startKey.slice(0, startKey.length - request.file.startLength);
  const mutations: Mutation[] = [];
  for (const cursor = new DataFileCursor(request.file.content); cursor.next();) {
    const key = (prefix + cursor.key) as Key;
    const value = cursor.bytes.slice(cursor.valueStart, cursor.valueEnd);
    if (inRange(key, startKey, endKey))
      mutations.push(Mutation.make({ key, value, expiresAtMs: cursor.expiresAt }));
  }
  noteCall(transactionAuthors(world), "restore", { method, request: { ...request, mutations } });
}
