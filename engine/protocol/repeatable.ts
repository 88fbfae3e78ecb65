/** The methods that a server or a transport may run a second time without asking the caller. */

const READS: ReadonlySet<string> = new Set([
  "RawGet",
  "RawBatchGet",
  "RawScan",
  "RawBatchScan",
  "KvGet",
  "KvBatchGet",
  "KvBufferBatchGet",
  "KvScan",
  "Coprocessor",
  "KvScanLock",
  "MvccGetByKey",
  "MvccGetByStartTs",
  "ScanRegions",
  "BatchScanRegions",
  "GetAllStores",
]);

/** True for the reads, of stores and of PD, whose reply can be far larger than the request. */
export const isRepeatableRead = (method: string): boolean => READS.has(method);
