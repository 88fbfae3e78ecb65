/** The settings of a store's addresses, its coprocessor plugins and its services for BR. */
// oxlint-disable typescript/no-unnecessary-type-assertion -- isolatedDeclarations needs them.
import { DEFAULT_BR } from "../../../backup/core/br/ports.ts";
import { DEFAULT_TIME_LIMIT_MS } from "../../plugins/core/limits.ts";

export const ADDRESS_SETTINGS = {
  "server.addr": {
    kind: "address",
    default: "127.0.0.1:20160",
    meaning: "where clients and other stores connect",
  },
  "server.advertise-addr": {
    kind: "address",
    defaultText: "as `server.addr`",
    isBlankInSample: true,
    meaning: "the same address as others see it",
  },
  "server.status-addr": {
    kind: "address",
    default: "127.0.0.1:20180",
    meaning: "where `/status` and `/metrics` are served",
  },
  "server.advertise-status-addr": {
    kind: "address",
    defaultText: "as `server.status-addr`",
    isBlankInSample: true,
    meaning: "the same address as others see it",
  },
  "server.labels": {
    kind: "labels",
    defaultText: "no labels",
    meaning: [
      'where the store is, as `{ zone = "a", host = "b7" }`. Only letters, digits and `-_./` are',
      "accepted",
    ],
  },
  "server.enable-overload-control": {
    kind: "flag",
    field: "admission.ranks",
    meaning: [
      "whether an [overloaded](../build/other-languages.md#overload) store ranks requests and refuses",
      "late ones early. Without it, they wait in order, within the same bounds on memory",
    ],
  },
  "server.assumed-deadline": {
    kind: "duration",
    bounds: ["0s", "1h"],
    field: "admission.assumedDeadlineMs",
    meaning: [
      "the deadline of callers that do not state theirs, such as those of client-go. A request that",
      "has waited this long is refused. 0 assumes none",
    ],
  },
  "pd.endpoints": {
    kind: "texts",
    default: "127.0.0.1:2379",
    meaning: "client addresses of some or all members of the placement driver",
  },
  "storage.data-dir": { kind: "text", default: "./", meaning: "directory of the data" },
  "security.ca-path": {
    kind: "text",
    default: "",
    defaultText: "no TLS",
    meaning: [
      "PEM file of the certificate authority. [TLS](../operate/operations.md#tls) needs this",
      "key and the next two; set all or none",
    ],
  },
} as const;

/** The directory's key is TiKV's; the limits are Rutile's own. */
export const PLUGIN_SETTINGS = {
  "coprocessor-v2.coprocessor-plugin-directory": {
    kind: "text",
    default: "",
    meaning: "directory of [plugins](../build/plugins.md)",
  },
  "coprocessor-v2.workers": {
    kind: "count",
    bounds: [1, 64],
    default: 2,
    meaning: "threads, each of which runs one call at a time",
  },
  "coprocessor-v2.time-limit": {
    kind: "duration",
    bounds: ["1ms", "1h"],
    default: DEFAULT_TIME_LIMIT_MS as number,
    meaning: "longest run of one call",
  },
  "coprocessor-v2.memory-limit": {
    kind: "size",
    bounds: ["32MiB", "64GiB"],
    default: "256MiB",
    meaning: "JavaScript heap of each worker, in addition to `memory-usage-limit`",
  },
} as const;

export const BR_SETTINGS = {
  "backup.allowed-storage": {
    kind: "texts",
    meaning: [
      "the places where the store may read and write for [BR](../operate/br.md) and [`rutile",
      "backup`](../operate/backup.md): a list of absolute paths and of",
      "`s3://BUCKET/PREFIX?endpoint=URL`",
    ],
  },
  "backup.num-threads": {
    kind: "count",
    bounds: [1, 256],
    default: DEFAULT_BR.backupThreads as number,
    meaning: [
      "ranges that are backed up at once, as far as [BR's memory](limits.md#backup-and-restore)",
      "allows. With the default file size, that is one below a memory limit of 4 GiB",
    ],
  },
  "backup.sst-max-size": {
    kind: "size",
    bounds: ["1KiB", "512MiB"],
    defaultText: "1/64 of the memory limit, from 4MiB to 32MiB",
    meaning:
      "size of keys and values at which a backup begins a new file. Files are built in memory",
  },
  // BR reads this key from `/config`, and sizes its concurrency by it.
  "import.num-threads": {
    kind: "count",
    bounds: [1, 256],
    default: DEFAULT_BR.importThreads as number,
    meaning: [
      "calls of a restore that read files at once. Each holds [one chunk](limits.md#br) of a",
      "`write` file and of a `default` file in memory",
    ],
  },
  "import.verify-backup-size": {
    kind: "size",
    default: DEFAULT_BR.verifyBytes as number,
    meaning: [
      "a store [verifies all files](../operate/br.md#files-that-are-refused) of a backup up to",
      "this size before it ingests one",
    ],
  },
} as const;
