/**
 * `Download`. BR calls it on every replica, but only the leader needs the file: the others get its
 * pairs through the leader. So every replica only remembers the request, and the ingestion reads
 * the file, on whichever store leads by then. BR also reports a failed ingestion at once, while it
 * repeats a failed download for minutes.
 */
import { assert } from "../../../engine/base/assert.ts";
import { EMPTY_KEY, equalBytes, type Key } from "../../../engine/base/bytes.ts";
import type { Signal } from "../../../client/core/ports.ts";
import { StorageBackend } from "../../../engine/protocol/gen/brpb.ts";
import {
  DownloadRequest,
  DownloadResponse,
  type SetDownloadSpeedLimitRequest,
  type SSTMeta,
} from "../../../engine/protocol/gen/import_sstpb.ts";
import { INVALID_ARGUMENT } from "../../../engine/protocol/status.ts";
import { cipherOf, IV_BYTES } from "./cipher.ts";
import { RateLimiter } from "./limiters.ts";
import { BrError, type BrPorts, checkSignal } from "./ports.ts";
import { checkDataKey } from "./records.ts";
import { SstReader } from "./sst/reader.ts";
import { StoredFile } from "./stored-file.ts";

const MAX_DOWNLOADS = 16_384;
const KEEP_MS = 3_600_000;
const MAX_REQUEST_BYTES = 16 << 10;
const UUID_BYTES = 16;
/** Checksums of so many bytes are computed in one turn of the thread. */
const VERIFY_BYTES = 2 << 20;

export type Download = DownloadRequest & { readonly sst: SSTMeta };

export class Downloads {
  readonly #ports: BrPorts;
  readonly #chunkBytes: number;
  readonly #limiter: RateLimiter;
  /** By uuid, oldest first. */
  readonly #known = new Map<Key, { readonly download: Download; readonly untilMs: number }>();
  #limit = { bytesPerSecond: 0n, untilMs: 0 };

  constructor(ports: BrPorts, chunkBytes: number) {
    this.#ports = ports;
    this.#chunkBytes = chunkBytes;
    this.#limiter = new RateLimiter(ports.clock);
  }

  /** The response has the requested range, because the file has not been read. */
  download(request: DownloadRequest): DownloadResponse {
    const problem = problemOf(request);
    if (problem !== undefined) throw new BrError(INVALID_ARGUMENT, problem);
    const download = request as Download;
    const { range } = download.sst;
    this.#remember(download);
    return DownloadResponse.make({ range: range ?? { start: EMPTY_KEY, end: EMPTY_KEY } });
  }

  setSpeedLimit({ speedLimit, ttlSeconds }: SetDownloadSpeedLimitRequest): void {
    const ttlMs = ttlSeconds === 0n ? Number.POSITIVE_INFINITY : 1000 * Number(ttlSeconds);
    this.#limit = { bytesPerSecond: speedLimit, untilMs: this.#ports.clock.nowMs() + ttlMs };
  }

  get(uuid: Key): Download | undefined {
    return this.#known.get(uuid)?.download;
  }

  /** The latest download of the file `name` from the storage of `other`. */
  find(name: string, other: Download): Download | undefined {
    const storage = StorageBackend.encode(other.storageBackend!);
    return [...this.#known.values()].findLast(
      ({ download }) =>
        download.name === name &&
        equalBytes(StorageBackend.encode(download.storageBackend!), storage),
    )?.download;
  }

  /** Reads the index and the first block. The reader verifies each block that it comes to. */
  async open(download: Download, signal: Signal): Promise<SstReader> {
    const { storage, crypto, clock, codecs } = this.#ports;
    const { name, sst } = download;
    const file = await StoredFile.open({
      storage: storage(download.storageBackend, signal),
      crypto,
      name,
      expectedBytes: sst.length,
      // As in TiKV, a file without an initialization vector is not encrypted.
      cipher: sst.cipherIv.length === 0 ? undefined : cipherOf(download.cipherInfo),
      iv: sst.cipherIv,
      chunkBytes: this.#chunkBytes,
      throttle: (bytes) => {
        const { bytesPerSecond, untilMs } = this.#limit;
        return this.#limiter.consume(bytes, clock.nowMs() < untilMs ? bytesPerSecond : 0n, signal);
      },
    });
    const reader = await SstReader.open(name, file, codecs);
    const cursor = reader.cursor();
    if (await cursor.nextBlock()) checkDataKey(reader, cursor.entry);
    return reader;
  }

  /** Reads the whole file, and verifies all of its blocks. */
  async verify(download: Download, signal: Signal): Promise<void> {
    const reader = await this.open(download, signal);
    let unpaused = 0;
    for (const block of reader.blocks) {
      await reader.read(block);
      if ((unpaused += block.size) < VERIFY_BYTES) continue;
      unpaused = 0;
      await this.#ports.clock.sleep(0, signal);
      checkSignal(signal);
    }
  }

  #remember(download: Download): void {
    const nowMs = this.#ports.clock.nowMs();
    this.#known.delete(download.sst.uuid);
    for (const [uuid, { untilMs }] of this.#known) {
      if (untilMs > nowMs && this.#known.size < MAX_DOWNLOADS) break;
      this.#known.delete(uuid);
    }
    // A decoded request holds views of its network buffer.
    const copy = DownloadRequest.decode(DownloadRequest.encode(download).slice());
    assert(copy.ok, "a request decodes again");
    this.#known.set(download.sst.uuid, {
      download: copy.value as Download,
      untilMs: nowMs + KEEP_MS,
    });
  }
}

function problemOf(request: DownloadRequest): string | undefined {
  const { name, sst, rewriteRule: rule, sortedRewriteRules } = request;
  if (DownloadRequest.encode(request).length > MAX_REQUEST_BYTES) {
    return `a download request has at most ${MAX_REQUEST_BYTES} bytes`;
  }
  if (sst?.uuid.length !== UUID_BYTES) return `a download needs a ${UUID_BYTES}-byte uuid`;
  if (sst.cfName !== "write" && sst.cfName !== "default") {
    return `${name} is not supported: its column family is neither write nor default`;
  }
  if (![0, IV_BYTES].includes(sst.cipherIv.length)) return `cipher_iv has ${IV_BYTES} bytes`;
  if (sortedRewriteRules.length > 0) return `${name} is not supported: it holds several tables`;
  const isFiltered = (rule?.ignoreAfterTimestamp || rule?.ignoreBeforeTimestamp || 0n) > 0n;
  return isFiltered ? `${name} is not supported: it belongs to a log backup` : undefined;
}
