/** The reads of several keys that a client may ask of a store in its process, without a request. */
import type { ScanResponse } from "./gen/kvrpcpb.ts";
import type { TikvCall } from "./services.ts";

/** The request of a direct read has no context. */
export type DirectRead = Extract<TikvCall, { readonly method: "KvBatchGet" | "KvScan" }>;

/** No pair has an error. */
export type DirectPairs = Pick<ScanResponse, "pairs" | "hasMore" | "omitted">;
