/**
 * Request fields that no server reads, although their names occur in its code for other reasons.
 */
export const UNREAD_FIELDS: readonly string[] = [
  // Stores report their flow with the store heartbeat.
  "RegionHeartbeat.bytesWritten",
  "RegionHeartbeat.bytesRead",
  "RegionHeartbeat.keysWritten",
  "RegionHeartbeat.keysRead",
  "RegionHeartbeat.interval",
  "RegionHeartbeat.queryStats",
  "ReportBuckets.buckets",
  // Diagnostics.
  "AskBatchSplit.reason",
  "header.source",
  // TiDB sends unanswered tasks again, one by one.
  "Coprocessor.tasks",
  // Superseded by the wake-up mode.
  "KvPessimisticLock.force",
  // A request that has them is refused.
  "Download.sortedRewriteRules",
  "KvImport.commitVersions",
  // It has only its default value.
  "RawChecksum.algorithm",
  // PD takes both from its own catalog.
  "ScatterRegion.region",
  "ScatterRegion.leader",
];
