/**
 * A transaction as it was at one moment. Several reads of a view see the same state, although the
 * transaction writes between them or has the isolation `read_committed`. The commit validates
 * them as it does the transaction's own reads.
 */
import type { Key } from "../../base/bytes.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import type { KeyValue } from "../bytes.ts";
import type { Backoff } from "../calls/backoff.ts";
import { SCAN_RULES } from "../options.ts";
import type { Pairs } from "../reads/internals.ts";
import type { ReadOptions, ScanOptions, Snapshot } from "../reads/snapshot.ts";
import { PAGE, type Page, type PageRequest, scan } from "../routing/paging.ts";
import { type Buffer, coveredBy } from "../writes/buffer.ts";
import type { TransactionParts } from "./internals.ts";

/** A snapshot, and the writes that overlay it. */
type Overlay = { readonly snapshot: Snapshot; readonly writes: Buffer };

export class TransactionView {
  readonly parts: TransactionParts;
  readonly #overlay: Overlay;

  /** `writes` is a copy of the transaction's buffer. */
  constructor(parts: TransactionParts, timestamp: Timestamp, writes: Buffer) {
    this.parts = parts;
    this.#overlay = { snapshot: parts.snapshotAt(timestamp), writes };
  }

  async getPairs(keys: readonly Key[], options: ReadOptions, needCommitTs = false): Promise<Pairs> {
    const { checkOpen, backoff, reads, serializable } = this.parts;
    const { snapshot, writes } = this.#overlay;
    checkOpen();
    const { found, rest } = writes.lookUp(keys);
    for (const key of rest) {
      reads?.addKey(key);
      serializable?.addKey(key);
    }
    for (const [key, pair] of await snapshot.getKeys(backoff(options), rest, needCommitTs)) {
      serializable?.addExpiry(key, pair.expiresAtMs);
      found.set(key, pair);
    }
    return found;
  }

  scan(options: ScanOptions): AsyncGenerator<KeyValue, void, undefined> {
    const { cluster, checkOpen, backoff, serializable } = this.parts;
    const ask = async (request: PageRequest): Promise<Page> => {
      checkOpen();
      return await overlaidPage(this.parts, this.#overlay, backoff(options), request, options);
    };
    return scan(cluster, SCAN_RULES, options, ask, serializable?.addRange);
  }
}

/** One page of a transaction's scan. */
export async function overlaidPage(
  { reads }: TransactionParts,
  { snapshot, writes }: Overlay,
  backoff: Backoff,
  request: PageRequest,
  options: ScanOptions,
): Promise<Page> {
  // Each write may delete one of the snapshot's pairs.
  const limit = Math.min(request.limit + writes.size, options.pageSize ?? PAGE);
  const page = await snapshot.page(backoff, { ...request, limit });
  const merged = writes.over(page, request, options.limit ?? Infinity);
  reads?.addRange(coveredBy(request, merged.next), writes);
  return merged;
}
