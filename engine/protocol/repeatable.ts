/** The methods that a server or a transport may run a second time without asking the caller. */
import { STORE_METHODS } from "./store-methods.ts";

const READS: ReadonlySet<string> = new Set([
  ...[...STORE_METHODS].flatMap(([method, { isRepeatable }]) => (isRepeatable ? [method] : [])),
  "ScanRegions",
  "BatchScanRegions",
  "GetAllStores",
]);

/** True for the reads, of stores and of PD, whose reply can be far larger than the request. */
export const isRepeatableRead = (method: string): boolean => READS.has(method);
