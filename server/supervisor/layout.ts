/**
 * The settings of each store of `tikv-server --stores`. Store 0 has the node's address and data
 * directory, so a directory of one store can become a node, and a node can get more stores.
 *
 * ```
 * store   port       status port        directory            log file
 * 0       addr       status-addr + 1    DIR                  NAME.store0.log
 * i       addr + i   status-addr + 1+i  DIR/store-index-i    NAME.storei.log
 * ```
 */
import { usableCores } from "../../runtime/cgroup.ts";
import { existsSync, lstatSync, readdirSync, statSync } from "node:fs";
import { dirname, extname, join, resolve } from "node:path";
import { GIT_IGNORE } from "../../runtime/files/git-ignore.ts";
import { INDEX_LABEL, NODE_LABEL, nodeLabels } from "../../engine/base/node-labels.ts";
import { currentHeap, machineBytes, memoryShares } from "../../runtime/memory.ts";
import { tikvSettings, type TikvFile, type TikvFlags, type TikvSettings } from "../config/tikv.ts";
import { type Address, formatAddress, isUnspecified } from "../../runtime/network/address.ts";

const AUDIT_LOG = "security.permissions.audit-log";

export const MAX_STORES = 64;
/** With the default ports, more stores would reach the status port. */
const MAX_AUTO_STORES = 16;
const MIN_AUTO_STORE_BYTES = 2 ** 30;
const MAX_PORT = 65_535;
const DIRECTORY = /^store-index-([1-9]\d?)$/;

export type StoreCount = number | "auto";

export interface StorePlan {
  readonly flags: TikvFlags;
  readonly file: TikvFile;
}

export type Layout =
  | { readonly ok: true; readonly stores: readonly StorePlan[] }
  | { readonly ok: false; readonly detail: string };

/** One store for each core and GiB of the memory limit, and never fewer than have data. */
export const autoCount = (cores: number, limitBytes: number, existing: number): number =>
  Math.max(
    existing,
    Math.min(cores, Math.floor(limitBytes / MIN_AUTO_STORE_BYTES), MAX_AUTO_STORES),
  );

/** Whether `auto` would run more than the node's `count` stores, each of which has `file`. */
export const mayAddStores = (file: TikvFile, count: number): boolean =>
  autoCount(usableCores(), count * memoryShares(file).limit, 1) > count;

/** Refuses to leave out a store that has data, because its regions would lose a replica. */
export function missingStoresProblem(dataDir: string, count: number): string | undefined {
  const existing = existingStores(dataDir);
  if (existing <= count) return undefined;
  return `${dataDir} has the data of ${existing} stores: pass --stores ${existing}, or remove the last store through PD and delete ${directoryOf(dataDir, existing - 1)}`;
}

/** `node` is what `flags` and its file give for the whole node. */
export function layoutOf(wanted: StoreCount, flags: TikvFlags, node: TikvSettings): Layout {
  const { file, dataDir } = node;
  const count =
    wanted === "auto"
      ? autoCount(usableCores(), memoryShares(file).limit, existingStores(dataDir))
      : wanted;
  const { limit } = memoryShares(file, currentHeap(), machineBytes(), count);
  const advertised = flags.advertiseAddr ?? file["server.advertise-addr"] ?? node.addr;
  const advertisedStatus = flags.advertiseStatusAddr ?? file["server.advertise-status-addr"];
  const labels = flags.labels ?? file["server.labels"] ?? [];
  const reserved = labels.find(({ key }) => [NODE_LABEL, INDEX_LABEL].includes(key.toLowerCase()));
  const detail =
    missingStoresProblem(dataDir, count) ??
    portsProblem(node.addr, node.statusAddr, count) ??
    portsProblem(advertised, advertisedStatus, count) ??
    (reserved && `--stores sets the label ${reserved.key} itself`);
  if (detail !== undefined) return { ok: false, detail };
  const share = (bytes: number): number => Math.ceil(bytes / count);
  const cache = file["storage.block-cache.capacity"];
  const storeFile: TikvFile = {
    ...file,
    "memory-usage-limit": share(limit),
    ...(cache !== undefined && { "storage.block-cache.capacity": Math.floor(cache / count) }),
  };
  const directories = Array.from({ length: count }, (_, i) => directoryOf(dataDir, i));
  const devices = directories.map(deviceOf);
  const auditLog = file[AUDIT_LOG];
  const stores = directories.map((directory, i): StorePlan => ({
    file: auditLog ? { ...storeFile, [AUDIT_LOG]: logFileOf(auditLog, i) } : storeFile,
    flags: {
      ...flags,
      addr: shifted(node.addr, i),
      advertiseAddr: shifted(advertised, i),
      statusAddr: shifted(node.statusAddr, i + 1),
      ...(advertisedStatus && { advertiseStatusAddr: shifted(advertisedStatus, i + 1) }),
      dataDir: directory,
      labels: [...labels, ...nodeLabels(formatAddress(advertised), i)],
      capacity: share(flags.capacity ?? file["raftstore.capacity"] ?? 0),
      storesInNode: count,
      storesOnDisk: devices.filter((device) => device === devices[i]).length,
      ...(node.logFile !== undefined && { logFile: logFileOf(node.logFile, i) }),
    },
  }));
  const first = tikvSettings(stores[0]!.flags, storeFile, 0);
  return first.ok
    ? { ok: true, stores }
    : { ok: false, detail: `with memory divided among ${count} stores, ${first.detail}` };
}

const directoryOf = (dataDir: string, index: number): string =>
  index === 0 ? dataDir : join(dataDir, `store-index-${index}`);

/** Port 0 stays any free port. */
const shifted = ({ host, port }: Address, by: number): Address => ({
  host,
  port: port === 0 ? 0 : port + by,
});

function portsProblem(
  addr: Address,
  status: Address | undefined,
  count: number,
): string | undefined {
  if (addr.port === 0) return "--stores needs a fixed port in --addr and --advertise-addr";
  const last = addr.port + count - 1;
  const firstStatus = status?.port ?? 0;
  const lastStatus = firstStatus + count;
  if (Math.max(last, lastStatus) > MAX_PORT) return `${count} stores need ports above ${MAX_PORT}`;
  if (status === undefined || firstStatus === 0) return undefined;
  const isOneHost = addr.host === status.host || isUnspecified(addr) || isUnspecified(status);
  return isOneHost && addr.port <= lastStatus && firstStatus <= last
    ? `${count} stores need the ports ${addr.port} to ${last} and the status ports ${firstStatus} to ${lastStatus}, which overlap`
    : undefined;
}

/** Processes cannot share a file that each rotates. Links and devices are not rotated. */
function logFileOf(path: string, index: number): string {
  if (attempt(() => lstatSync(path).isFile()) === false) return path;
  const extension = extname(path);
  return `${path.slice(0, path.length - extension.length)}.store${index}${extension}`;
}

/** One more than the highest index whose directory has files. An empty mount point has none. */
function existingStores(dataDir: string): number {
  const namesIn = (directory: string): string[] => attempt(() => readdirSync(directory)) ?? [];
  const indexes = namesIn(dataDir)
    .filter(
      (name) =>
        DIRECTORY.test(name) &&
        namesIn(join(dataDir, name)).some((file) => file !== "lost+found" && file !== GIT_IGNORE),
    )
    .map((name) => Number(DIRECTORY.exec(name)![1]));
  return Math.max(0, ...indexes) + 1;
}

/** The file system that holds the directory, or will when it is made. */
function deviceOf(directory: string): number {
  let path = resolve(directory);
  while (!existsSync(path)) path = dirname(path);
  return statSync(path).dev;
}

/** A path that cannot be read is reported by whatever opens it later. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
