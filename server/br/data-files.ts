/** Connects `backup/core/br/data-files.ts` to a store's replies and to its storage. */
import { createHash } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  DataFileSaver,
  type DataFilePorts,
  WRITE_WITHIN_MS,
} from "../../backup/core/br/data-files.ts";
import { countedBytes } from "../../backup/core/br/file-admission.ts";
import { BrError } from "../../backup/core/br/ports.ts";
import { StorageBackend } from "../../engine/protocol/gen/brpb.ts";
import type {
  BackupLocation,
  ScanRequest,
  ScanResponse,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import * as status from "../../engine/protocol/status.ts";
import type { Waiter } from "../../engine/service/ports.ts";
import {
  type Content,
  joined,
  lengthOf,
  buffersOf,
} from "../../engine/storage/backup-file/format.ts";
import { BackupKey } from "../../backup/node/encryption.ts";
import { MonotonicClock } from "../../client/node/transport.ts";
import { type AllowedStorage, brSettings } from "../config/br.ts";
import type { TikvFile } from "../config/tikv-schema.ts";
import { describeError, type Logger } from "../../runtime/log.ts";
import type { AdmittedScans } from "./file-requests.ts";
import { openStorage } from "./storage.ts";

/** So much is hashed in one turn of the event loop. */
const SLICE_BYTES = 256 << 10;

export function dataFilePorts(settings: TikvFile): DataFilePorts {
  const { allowed } = brSettings(settings);
  return {
    open: (location) => openLocation(allowed, location),
    sha256,
    clock: new MonotonicClock(),
  };
}

/** On this thread, because `subtle.digest` would first copy the file here, which takes as long. */
async function sha256(content: Content): Promise<Uint8Array> {
  const hash = createHash("sha256");
  let hashed = 0;
  for (const buffer of buffersOf(content)) {
    for (let at = 0; at < buffer.length; at += SLICE_BYTES) {
      const slice = buffer.subarray(at, at + SLICE_BYTES);
      hash.update(slice);
      if ((hashed += slice.length) < SLICE_BYTES) continue;
      hashed = 0;
      await nextTurn();
    }
  }
  return hash.digest();
}

/** The result is meant for `Requests.intercept`. */
export function savingDataFiles(
  ports: DataFilePorts,
  maxBytes: number,
  scans: AdmittedScans,
  logger: Logger,
): (method: string, request: unknown, waiter: Waiter) => Waiter {
  const saver = new DataFileSaver(ports, maxBytes);
  return (method, request, waiter) => {
    const isScan = method === "KvScan" || method === "RawScan";
    const asked = isScan ? (request as Pick<ScanRequest, "file">).file : undefined;
    if (asked?.location === undefined) return waiter;
    const fail = (error: unknown): void => {
      logger.log("error", "cannot write a file of a backup", { detail: describeError(error) });
      waiter.refused(status.INTERNAL, String(error));
    };
    return {
      ...(waiter.call && { call: waiter.call }),
      cancelled: () => waiter.cancelled?.(),
      refused: (code, message) => waiter.refused(code, message),
      answered(reply) {
        const response = reply as Pick<ScanResponse, "file">;
        if (response.file === undefined) return waiter.answered(response);
        scans.get(request as object)?.keep(countedBytes(lengthOf(response.file.buffers)));
        saver
          .save(asked, response.file)
          .then((file) => waiter.answered({ ...response, file }), fail);
      },
    };
  };
}

function openLocation(
  allowed: readonly AllowedStorage[],
  { storage: encoded, secret }: BackupLocation,
): ReturnType<DataFilePorts["open"]> {
  const backend = StorageBackend.decode(encoded);
  if (!backend.ok) throw new BrError(status.INVALID_ARGUMENT, "the location is malformed");
  const storage = openStorage(allowed, backend.value, AbortSignal.timeout(WRITE_WITHIN_MS));
  if (secret.length === 0) return storage;
  const key = new BackupKey(secret);
  return {
    async read(name, maxBytes) {
      const stored = await storage.read(name, maxBytes);
      const bytes = stored && key.decrypt(name, stored);
      return typeof bytes === "string" ? undefined : bytes;
    },
    write: (name, content) => storage.write(name, key.encrypt(name, joined(content))),
  };
}
