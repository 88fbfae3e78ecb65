/**
 * `tikv-server --stores`: runs one process for each store, and serves their status on one port. A
 * store that cannot start does not keep the others from serving.
 */
import { existsSync } from "node:fs";
import type { TikvSettings } from "../config/tikv.ts";
import { lockDirectory } from "../../runtime/files/lock.ts";
import { createHttpServer } from "../../runtime/http/server.ts";
import type { Logger } from "../../runtime/log.ts";
import { formatAddress } from "../../runtime/network/address.ts";
import { watchCertificates } from "../../runtime/network/certificate-reload.ts";
import { listen } from "../../runtime/network/demux.ts";
import { rejectionLog } from "../../runtime/network/rejection-log.ts";
import type { Failed, Started } from "../node/node.ts";
import type { StorePlan } from "./layout.ts";
import { nodeRoutes } from "./pages.ts";
import { StoreProcess } from "./store-process.ts";
import { auditLogProblem } from "../access/audit.ts";
import { createGuard } from "../access/guard.ts";

/** Resolves when one store listens, or when all have failed to. */
export async function startSupervisor(
  settings: TikvSettings,
  plans: readonly StorePlan[],
  logger: Logger,
  failed: Failed,
): Promise<Started> {
  const problem =
    directoryProblem(settings.dataDir) ?? auditLogProblem(settings.permissions?.auditLog);
  if (problem !== undefined) return { ok: false, detail: problem };
  let changed = (): void => undefined;
  const stores = plans.map(
    (plan, i) => new StoreProcess(i, { ...plan, ignored: [] }, logger, () => changed()),
  );
  const guard = createGuard(settings, () => undefined, logger);
  const http = createHttpServer(guard.routes(nodeRoutes(stores)));
  const status = await listen(
    settings.statusAddr,
    { http1: (socket) => http.accept(socket), rejected: rejectionLog(logger) },
    settings.tls,
  );
  if (!status.ok) return status;
  const stopWatching = watchCertificates(settings.tls, logger);
  process.on("SIGHUP", () => {
    // A store that has no handler yet would be ended by the signal.
    for (const store of stores) if (store.state === "running") store.signal("SIGHUP");
  });
  const stopAll = async (): Promise<readonly StoreProcess[]> => {
    const clean = await Promise.all(stores.map((store) => store.stop()));
    stopWatching();
    status.listener.stop();
    http.close();
    guard.close();
    return stores.filter((_, i) => !clean[i]);
  };
  const isServing = await new Promise<boolean>((resolve) => {
    changed = () => {
      if (stores.some(({ state }) => state === "running")) resolve(true);
      else if (stores.every(({ hasStarted }) => hasStarted === false)) resolve(false);
    };
    for (const store of stores) store.start();
  });
  if (!isServing) {
    await stopAll();
    return { ok: false, detail: "no store could start; their logs have the causes" };
  }
  const statusAddress = formatAddress(status.listener.address);
  logger.log("info", "the node listens", { stores: stores.length, status_addr: statusAddress });
  const stop = async (): Promise<void> => {
    const unclean = await stopAll();
    if (unclean.length > 0)
      failed(unclean.map(({ index, lastExit }) => `store ${index} ${lastExit}`).join(", "));
  };
  return { ok: true, node: { endpoints: { "status-addr": statusAddress }, stop } };
}

/**
 * The first store takes the lock. Without this check, a second node would start its other stores.
 */
function directoryProblem(dataDir: string): string | undefined {
  if (!existsSync(dataDir)) return undefined;
  try {
    const locked = lockDirectory(dataDir);
    if (!locked.ok) return locked.detail;
    locked.lock.release();
    return undefined;
  } catch (error) {
    return `cannot use the data directory ${dataDir}: ${(error as Error).message}`;
  }
}
