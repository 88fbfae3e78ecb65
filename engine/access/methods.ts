/** The class of every gRPC method. A method that is not listed here is refused. */
import { STORE_METHODS } from "../protocol/store-methods.ts";

export type MethodClass =
  /** Every certificate that TLS accepts. */
  | "anyone"
  /** Every user of the policy, with or without roles. */
  | "user"
  /** Needs this access to all keys and ranges of the request. */
  | "read"
  | "write"
  /** Finishes the transactions of others, as readers must. Needs `read`, or the GC role. */
  | "resolve"
  /** Needs `read` on the range of each subscription. */
  | "feed"
  /** A user's own GC barriers, in a keyspace that it may read. */
  | "barrier"
  | "gc"
  | "admin"
  /** For administrators, and written to the audit log. */
  | "change"
  | "node";

type Classes = Readonly<Partial<Record<MethodClass, string>>>;

const SERVICES: Readonly<Record<string, Classes>> = {
  "grpc.health.v1.Health": { anyone: "Check Watch" },
  // Each command of a batch is checked as a call of its own. `STORE_METHODS` has their classes.
  "tikvpb.Tikv": { anyone: "BatchCommands" },
  "import_sstpb.ImportSST": {
    admin: "Write RawWrite DuplicateDetect",
    change: `
      SwitchMode Ingest MultiIngest AddForcePartitionRange RemoveForcePartitionRange
      Download SetDownloadSpeedLimit`,
  },
  "cdcpb.ChangeData": { feed: "EventFeed EventFeedV2" },
  "backup.Backup": { change: "backup" },
  "pdpb.PD": {
    // Clients retry these two for minutes, whatever the error.
    anyone: "GetMembers GetClusterInfo",
    user: `
      Tso GetMinTS GetExternalTimestamp IsBootstrapped IsSnapshotRecovering GetClusterConfig
      GetStore GetAllStores GetRegion GetPrevRegion GetRegionByID QueryRegion ScanRegions
      BatchScanRegions GetGCSafePoint GetGCSafePointV2 GetGCState`,
    barrier: "SetGCBarrier DeleteGCBarrier",
    gc: `
      UpdateGCSafePoint UpdateGCSafePointV2 UpdateServiceGCSafePoint UpdateServiceSafePointV2
      AdvanceGCSafePoint AdvanceTxnSafePoint SetGlobalGCBarrier DeleteGlobalGCBarrier
      GetAllGCSafePointV2 GetAllKeyspacesGCStates`,
    admin: "AllocID GetOperator GetDCLocationInfo LoadGlobalConfig WatchGlobalConfig",
    change: `
      PutClusterConfig ScatterRegion SplitRegions SplitAndScatterRegions SyncMaxTS
      SetExternalTimestamp StoreGlobalConfig`,
    node: `
      Bootstrap PutStore StoreHeartbeat RegionHeartbeat AskSplit ReportSplit AskBatchSplit
      ReportBatchSplit ReportBuckets ReportMinResolvedTS GetAccessPolicy`,
  },
  "keyspacepb.Keyspace": {
    user: "LoadKeyspace LoadKeyspaceByID",
    admin: "WatchKeyspaces GetAllKeyspaces",
    change: "UpdateKeyspaceState",
  },
  "meta_storagepb.MetaStorage": { admin: "Get Watch", change: "Put Delete" },
  "resource_manager.ResourceManager": {
    admin: "ListResourceGroups GetResourceGroup AcquireTokenBuckets",
    change: "AddResourceGroup ModifyResourceGroup DeleteResourceGroup",
  },
  "etcdserverpb.KV": { admin: "Range", change: "Put DeleteRange Txn Compact" },
  "etcdserverpb.Lease": {
    admin: "LeaseGrant LeaseKeepAlive LeaseTimeToLive LeaseLeases",
    change: "LeaseRevoke",
  },
  "etcdserverpb.Watch": { admin: "Watch" },
  "etcdserverpb.Cluster": { user: "MemberList" },
  "etcdserverpb.Maintenance": { admin: "Status" },
};

/** By path, such as `/tikvpb.Tikv/RawGet`. */
export const METHOD_CLASSES: ReadonlyMap<string, MethodClass> = new Map([
  ...[...STORE_METHODS].map(([method, { access }]) => [`/tikvpb.Tikv/${method}`, access] as const),
  ...Object.entries(SERVICES).flatMap(([service, classes]) =>
    Object.entries(classes).flatMap(([name, methods]) =>
      methods
        .trim()
        .split(/\s+/)
        .map((method) => [`/${service}/${method}`, name as MethodClass] as const),
    ),
  ),
]);
