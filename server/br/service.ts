/** Connects BR's gRPC calls to `backup/core/br/`, and that to the store of this process. */
import { nextTicket, Ticket } from "../../engine/base/ids.ts";
import { BackupService } from "../../backup/core/br/backup.ts";
import { Slots } from "../../backup/core/br/limiters.ts";
import { BrError, type BrPorts, type LocalStore } from "../../backup/core/br/ports.ts";
import { RestoreService } from "../../backup/core/br/restore.ts";
import type { BackupRequest } from "../../engine/protocol/gen/brpb.ts";
import type * as sst from "../../engine/protocol/gen/import_sstpb.ts";
import { BACKUP_SERVICE, IMPORT_SERVICE } from "../../engine/protocol/services.ts";
import type { ImportReply, TikvReply } from "../../engine/protocol/services.ts";
import * as status from "../../engine/protocol/status.ts";
import type { StreamEffect } from "../../engine/protocol/stream.ts";
import type { StoreInput, StoreState } from "../../engine/store/index.ts";
import { MonotonicClock } from "../../client/node/transport.ts";
import { brSettings } from "../config/br.ts";
import { memoryShares } from "../../runtime/memory.ts";
import type { TikvFile } from "../config/tikv-schema.ts";
import type { Driver } from "../../runtime/driver.ts";
import type { ServedService } from "../../runtime/grpc/server.ts";
import type { Handler, ServerCall } from "../../runtime/grpc/server-call.ts";
import { describeError, type Logger } from "../../runtime/log.ts";
import { STOPPING } from "../../engine/service/rpc.ts";
import { methodName } from "../service/handler.ts";
import type { Requests } from "../service/requests.ts";
import { CODECS, CRYPTO } from "./algorithms.ts";
import { dataFilePorts, savingDataFiles } from "./data-files.ts";
import { type AdmittedScans, isBeingStaged, preparingFiles } from "./file-requests.ts";
import { openStorage } from "./storage.ts";

/** Above the tickets of clients' streams. */
const FIRST_TICKET = Ticket(2 ** 51);

type Perform = (effect: StreamEffect<ImportReply>) => void;

/**
 * Handles the services Backup and ImportSST. It passes the calls that are not BR's to `imports`.
 * It also handles the data files of `requests`, which share their memory with BR's.
 */
export class BrService implements Handler {
  readonly services: readonly ServedService[] = [
    { service: BACKUP_SERVICE, handler: this },
    { service: IMPORT_SERVICE, handler: this },
  ];
  readonly #imports: Handler;
  readonly #logger: Logger;
  readonly #backups: BackupService;
  readonly #restores: RestoreService;
  readonly #streams = new Map<Ticket, Perform>();
  #lastTicket = FIRST_TICKET;

  constructor(
    file: TikvFile,
    driver: Driver<StoreState, StoreInput>,
    requests: Requests,
    imports: Handler,
    logger: Logger,
  ) {
    const settings = brSettings(file);
    this.#imports = imports;
    this.#logger = logger;
    const ports: BrPorts = {
      store: this.#localStore(driver, requests),
      storage: (backend, signal) => openStorage(settings.allowed, backend, signal),
      clock: Object.assign(new MonotonicClock(), { wallMs: Date.now }),
      crypto: CRYPTO,
      codecs: CODECS,
    };
    const memory = new Slots(memoryShares(file).bulk);
    this.#backups = new BackupService(ports, settings, memory);
    this.#restores = new RestoreService(ports, settings, memory);
    const filePorts = dataFilePorts(file);
    const scans: AdmittedScans = new WeakMap();
    const isStaging = (ticket: Ticket): boolean => isBeingStaged(driver.state, ticket);
    requests.intercept = savingDataFiles(filePorts, memory.count, scans, logger);
    requests.prepare = preparingFiles(filePorts, memory, isStaging, scans);
  }

  /** Ignores the effects of other streams than its own. */
  perform(effect: StreamEffect<unknown>): void {
    const perform = this.#streams.get(effect.ticket);
    if (effect.action === "end") this.#streams.delete(effect.ticket);
    perform?.(effect as StreamEffect<ImportReply>);
  }

  /** The service tables pair each method with its request. */
  message(call: ServerCall, request: unknown): void {
    const method = methodName(call.method.path);
    const restores = this.#restores;
    if (method === "backup") {
      this.#run(call, (signal) => this.#backUp(call, request as BackupRequest, signal));
    } else if (method === "Download") {
      this.#run(call, async () =>
        call.reply(restores.downloads.download(request as sst.DownloadRequest)),
      );
    } else if (method === "SetDownloadSpeedLimit") {
      restores.downloads.setSpeedLimit(request as sst.SetDownloadSpeedLimitRequest);
      call.reply({});
    } else if (method === "MultiIngest" && restores.serves(request as sst.MultiIngestRequest)) {
      this.#run(call, async (signal) =>
        call.reply(await restores.ingest(request as sst.MultiIngestRequest, signal)),
      );
    } else this.#imports.message(call, request);
  }

  halfClosed(call: ServerCall): void {
    this.#imports.halfClosed?.(call);
  }

  draining(call: ServerCall): void {
    call.abort(status.UNAVAILABLE, STOPPING);
  }

  cancelled(call: ServerCall): void {
    if (call.context instanceof AbortController) call.context.abort();
    else this.#imports.cancelled?.(call);
  }

  #run(call: ServerCall, work: (signal: AbortSignal) => Promise<void>): void {
    const { signal } = (call.context = new AbortController());
    work(signal).catch((error: unknown) => {
      if (signal.aborted && error instanceof BrError) return;
      const isExpected = error instanceof BrError;
      const cause = isExpected ? error.message : describeError(error);
      const fields = { method: methodName(call.method.path), detail: cause };
      this.#logger.log(isExpected ? "warn" : "error", "a call of BR failed", fields);
      call.end(isExpected ? error.code : status.INTERNAL, isExpected ? cause : String(error));
    });
  }

  async #backUp(call: ServerCall, request: BackupRequest, signal: AbortSignal): Promise<void> {
    let resume = (): void => undefined;
    signal.addEventListener("abort", () => resume());
    const respond = (response: unknown): Promise<void> =>
      new Promise((resolve) => {
        if (signal.aborted) return resolve();
        resume = resolve;
        call.send(response);
        call.whenFlushed(resolve);
      });
    await this.#backups.backup(request, respond, signal);
    call.end();
  }

  #localStore(driver: Driver<StoreState, StoreInput>, requests: Requests): LocalStore {
    return {
      state: () => driver.state,
      call: ({ method, request }) =>
        new Promise((resolve, reject) => {
          requests.ask(method, request, {
            answered: (response) => resolve(response as TikvReply["response"]),
            refused: (code, message) => reject(new BrError(code, message)),
          });
        }),
      stream: (call, perform) => {
        const ticket = (this.#lastTicket = nextTicket(this.#lastTicket));
        this.#streams.set(ticket, perform);
        driver.push({ type: "stream", ticket, event: "opened", call });
        return (event) => {
          if (event.event === "cancelled") this.#streams.delete(ticket);
          driver.push({ type: "stream", ticket, ...event });
        };
      },
    };
  }
}
