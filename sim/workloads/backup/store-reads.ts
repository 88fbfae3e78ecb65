/**
 * Lets the stores read a restore's files. Their service runs in the client's transport, where it
 * sees the same requests.
 */
import { inRange, Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { DataFileLoader } from "../../../engine/br/stored-files.ts";
import type { Directory } from "../../../engine/client/backup/ports.ts";
import type { Ports } from "../../../engine/client/ports.ts";
import { BackupLocation, Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { DataFileCursor } from "../../../engine/storage/backup-file/reader.ts";
import { noteCall, transactionAuthors } from "../../checkers/authors.ts";
import type { World } from "../../kernel/world.ts";
import { crcDigest, type Volume } from "./directory.ts";

const SOME_READS = 6;

type Tikv = Ports["transport"]["tikv"];

export const locate = ({ path }: Directory): BackupLocation =>
  BackupLocation.make({ storage: keyToBytes(Key(path)) });

/** With `some`, half of the stores find no directory, and reads of the others fail after a few. */
export function withStoreReads(
  tikv: Tikv,
  { clock }: Ports,
  volume: Volume,
  sharing: "all" | "some" | "none",
): Tikv {
  let reads = 0;
  const loaderAt = (address: string): DataFileLoader =>
    new DataFileLoader({
      open: ({ storage }) => ({
        async read(name) {
          await clock.sleep(1, undefined);
          const isReached = sharing === "some" && /[13579]\D/.test(address) && ++reads < SOME_READS;
          if (sharing !== "all" && !isReached) return undefined;
          return volume.files(keyFromBytes(storage)).get(name);
        },
        write: () => Promise.reject(new Error("a restore writes no file")),
      }),
      sha256: (bytes) => Promise.resolve(crcDigest(bytes)),
      clock,
    });
  return (address, call, options) => {
    if (call.method !== "KvImport" || call.request.file?.source === undefined)
      return tikv(address, call, options);
    const { method, request } = call;
    return loaderAt(address)
      .prepare(request, call.request.file.source)
      .then((prepared) =>
        "response" in prepared
          ? { ok: true, reply: { method, response: prepared.response } }
          : tikv(address, { method, request: prepared.request }, options),
      );
  };
}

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
