/**
 * Lets the stores write a backup's files and read a restore's. Their services run in the client's
 * transport, where they see the same requests and replies. Some stores lack the directory; a write
 * may fail, be late or lose its reply. Reads and writes hang during the fault `hung_storage`.
 */
import { EMPTY_BYTES, Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { DataFileSaver } from "../../../backup/core/br/data-files.ts";
import { BrError } from "../../../backup/core/br/ports.ts";
import { DataFileLoader } from "../../../backup/core/br/stored-files.ts";
import type { Directory } from "../../../backup/core/ports.ts";
import type { StoreLocation } from "../../../backup/core/store-files.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { StorageBackend } from "../../../engine/protocol/gen/brpb.ts";
import { BackupLocation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { FAILED_PRECONDITION, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { type Content, joined } from "../../../engine/storage/backup-file/format.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { noteCall, transactionAuthors, uploadedPuts } from "../../checkers/authors.ts";
import { expectAnswer } from "../../checkers/hung-storage.ts";
import { HUNG_MS, isStorageHung } from "../../cluster/backup-storage.ts";
import type { World } from "../../kernel/world.ts";
import { crcDigest, type Volume } from "./directory.ts";

const SOME_READS = 6;

/** Which stores can reach the directory of a backup. */
export type Sharing = "all" | "some" | "none";

type Tikv = Ports["transport"]["tikv"];

export const locate = ({ path }: Directory): BackupLocation =>
  BackupLocation.make({ storage: keyToBytes(Key(path)) });

/** With `some`, half of the stores find no directory, and reads of the others fail after a few. */
export function withStoreReads(
  world: World,
  tikv: Tikv,
  { clock }: Ports,
  volume: Volume,
  sharing: Sharing,
): Tikv {
  let reads = 0;
  const loaderAt = (address: string): DataFileLoader =>
    new DataFileLoader({
      open: ({ storage }) => ({
        async read(name) {
          await clock.sleep(isStorageHung(world) ? HUNG_MS : 1, undefined);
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
    const preparing = loaderAt(address).prepare(request, call.request.file.source);
    if (isStorageHung(world)) void expectAnswer(world, clock, preparing);
    return preparing.then((prepared) =>
      "response" in prepared
        ? { ok: true, reply: { method, response: prepared.response } }
        : tikv(address, { method, request: prepared.request }, options),
    );
  };
}

/** Tells the checkers which versions the file of a call stands for. */
export function noteDataFile(world: World, { method, request }: TikvCall): void {
  if (method !== "KvImport" || request.file === undefined) return;
  const mutations = uploadedPuts(request);
  noteCall(transactionAuthors(world), "restore", { method, request: { ...request, mutations } });
}

export const SHARED_LOCATION: StoreLocation = {
  storage: StorageBackend.make(),
  secret: EMPTY_BYTES,
};

const LATE_MS = 500;

/** `files` is the backup's directory. */
export function withStoreWrites(
  world: World,
  ports: Ports,
  files: Map<string, Uint8Array>,
  random: Random,
): Ports {
  const { clock, transport } = ports;
  const sharing = pick(random, ["all", "all", "some", "none"]);
  const faultEvery = pick(random, [4, 20, 1000]);
  const saverAt = (address: string, delayMs: number, fails: boolean): DataFileSaver => {
    const isShared = sharing === "all" || (sharing === "some" && /[13579]\D/.test(address));
    const own = isShared ? files : new Map<string, Uint8Array>();
    const write = async (name: string, content: Content): Promise<void> => {
      await clock.sleep(delayMs, undefined);
      own.set(name, joined(content));
      if (fails) throw new BrError(FAILED_PRECONDITION, "the storage failed");
    };
    return new DataFileSaver({
      open: () => ({ read: (name) => Promise.resolve(own.get(name)), write }),
      sha256: (bytes) => Promise.resolve(crcDigest(bytes)),
      clock,
    });
  };
  let calls = below(random, 1000);
  const tikv: Ports["transport"]["tikv"] = async (address, call, options) => {
    const answer = await transport.tikv(address, call, options);
    const asked = call.method === "KvScan" ? call.request.file : undefined;
    if (asked?.location === undefined || !answer.ok) return answer;
    const { method, response } = answer.reply;
    if (method !== "KvScan" || response.file === undefined) return answer;
    calls += 1;
    const fault = calls % faultEvery === 0 ? (calls / faultEvery) % 3 : undefined;
    const usualMs = fault === 0 ? LATE_MS : 1;
    const saver = saverAt(address, isStorageHung(world) ? HUNG_MS : usualMs, fault === 1);
    const saving = saver.save(asked, response.file);
    if (isStorageHung(world)) void expectAnswer(world, clock, saving);
    if (fault === 0 || fault === 2)
      return { ok: false, reason: "lost", code: UNAVAILABLE, message: "reply lost" };
    return { ...answer, reply: { method, response: { ...response, file: await saving } } };
  };
  return { ...ports, transport: { ...transport, tikv } };
}
