/** What a store does before a request that makes or reads a data file of a backup. */
import type { Ticket } from "../../engine/base/ids.ts";
import type { DataFilePorts } from "../../backup/core/br/data-files.ts";
import { FileAdmission, fileOf, type HeldFile } from "../../backup/core/br/file-admission.ts";
import type { Release, Slots } from "../../backup/core/br/limiters.ts";
import { DataFileLoader } from "../../backup/core/br/stored-files.ts";
import type { Signal } from "../../client/core/ports.ts";
import { whenAborted } from "../../client/core/calls/signals.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { regionErrorReply } from "../../engine/region/errors.ts";
import type { StoreState } from "../../engine/store/index.ts";
import type { Preparation, Requests } from "../service/requests.ts";

const STAGING_CHECK_MS = 50;

/** Whether the file of the request is still being appended to its staging file. */
export const isBeingStaged = ({ imports }: StoreState, ticket: Ticket): boolean =>
  imports.jobs.some((job) => job.type === "write" && job.caller?.ticket === ticket);

/** The memory of admitted scans, by their requests. Each has room for its largest possible file. */
export type AdmittedScans = WeakMap<object, Release>;

/** For `Requests.prepare`. A request has its share of `memory` for as long as it holds its file. */
export function preparingFiles(
  ports: DataFilePorts,
  memory: Slots,
  isStaging: (ticket: Ticket) => boolean,
  scans: AdmittedScans,
): Requests["prepare"] {
  const admission = new FileAdmission(memory, ports.clock);
  const loader = new DataFileLoader(ports, memory.count);
  /** The reply to the last file of an upload waits for the ingestion, which does not hold it. */
  const staged = async (ticket: Ticket, ended: Signal): Promise<void> => {
    do await ports.clock.sleep(STAGING_CHECK_MS, ended);
    while (!ended.aborted && isStaging(ticket));
  };
  const preparationOf =
    (call: TikvCall, file: HeldFile): Preparation =>
    async (ticket, ended) => {
      const admitted = await admission.admit(file, ended);
      if (typeof admitted !== "function") return regionErrorReply(call.method, admitted);
      if (call.method !== "KvImport") {
        scans.set(call.request, admitted);
        void whenAborted(ended).then(admitted);
        return call;
      }
      try {
        return await loader.prepare(call.request, call.request.file!.source!);
      } finally {
        void staged(ticket, ended).then(admitted);
      }
    };
  return (method, request) => {
    // The service table pairs each method with its request.
    const call = { method, request } as TikvCall;
    const file = fileOf(call);
    return file && preparationOf(call, file);
  };
}
