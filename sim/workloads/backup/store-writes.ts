/**
 * Lets the stores write a backup's files. Their service runs in the client's transport, where it
 * sees the same replies. Some stores lack the directory; a write may fail, be late or lose its
 * reply.
 */
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import { DataFileSaver } from "../../../engine/br/data-files.ts";
import { BrError } from "../../../engine/br/ports.ts";
import type { StoreLocation } from "../../../engine/client/backup/store-files.ts";
import type { Ports } from "../../../engine/client/ports.ts";
import { StorageBackend } from "../../../engine/protocol/gen/brpb.ts";
import { FAILED_PRECONDITION, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { type Content, joined } from "../../../engine/storage/backup-file/format.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { crcDigest } from "./directory.ts";

export const SHARED_LOCATION: StoreLocation = {
  storage: StorageBackend.make(),
  secret: EMPTY_BYTES,
};

const LATE_MS = 500;

/** `files` is the backup's directory. */
export function withStoreWrites(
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
    const saver = saverAt(address, fault === 0 ? LATE_MS : 1, fault === 1);
    const saving = saver.save(asked, response.file);
    if (fault === 0 || fault === 2)
      return { ok: false, reason: "lost", code: UNAVAILABLE, message: "reply lost" };
    return { ...answer, reply: { method, response: { ...response, file: await saving } } };
  };
  return { ...ports, transport: { ...transport, tikv } };
}
