/** The systems that `tikv` compares. They get the same command lines, memory and durability. */
import type { Program } from "../cluster/node.ts";
import { type Cluster, startCluster } from "../cluster/rutile.ts";
import type { Site } from "./sites.ts";

export interface System {
  readonly name: string;
  readonly program: Program;
}

const isTikv = ({ program }: System): boolean => typeof program !== "string";

/** TiKV derives its cache and its memtables from the machine, and not from the limit. */
const tikvToml = (memoryMib: number): string => `
storage.reserve-space = "0"
storage.block-cache.capacity = "${(memoryMib * 3) / 8}MiB"
rocksdb.max-open-files = 8000
rocksdb.defaultcf.write-buffer-size = "${Math.min(128, memoryMib / 8)}MiB"
rocksdb.writecf.write-buffer-size = "${Math.min(128, memoryMib / 8)}MiB"
raftdb.max-open-files = 1000
server.graceful-shutdown-timeout = "20s"`;

const rutileToml = (directory: string): string => `
backup.allowed-storage = ["${directory}"]`;

/** The stores share a disk, whose other files must not make PD call them full. */
const sharedToml = (memoryMib: number): string => `
memory-usage-limit = "${memoryMib}MiB"
raftstore.capacity = "1TiB"`;

const PD_TOML = "[schedule]\nlow-space-ratio = 0.999\nhigh-space-ratio = 0.998\n";
const NO_TELEMETRY = "[dashboard]\nenable-telemetry = false\n";

/** The cluster has a further store, which is not started. */
export const startSystem = (system: System, site: Site, directory: string): Promise<Cluster> =>
  startCluster({
    directory,
    pds: 1,
    stores: site.stores,
    spareStores: 1,
    firstCli: system.program,
    storeConfig:
      sharedToml(site.memoryMib) +
      (isTikv(system) ? tikvToml(site.memoryMib) : rutileToml(directory)),
    pdConfig: PD_TOML + (isTikv(system) ? NO_TELEMETRY : ""),
    ...(site.usesAllCores === true && !isTikv(system) && { storesPerNode: "auto" }),
  });
