/**
 * Admits the requests that hold a data file of a backup in a store's memory. They wait in order for
 * their share of the memory of backups and restores, and get `ServerIsBusy` if that takes too long.
 * A request that is repeated keeps its position, so that every file has its turn.
 */
import { crc32 } from "../../../engine/base/checksum.ts";
import type { Clock, Signal } from "../../../client/core/ports.ts";
import { eitherOf, Ending } from "../../../client/core/calls/signals.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { type RegionError, serverIsBusy } from "../../../engine/region/errors.ts";
import { LEAST_COUNTED_BYTES } from "./data-files.ts";
import { MAX_WAITING, type Release, type Slots } from "./limiters.ts";

/** A quarter of a call's time. The rest is for the file itself. */
export const ADMIT_WITHIN_MS = 5000;
const BACKOFF_MS = 100;
/** Encryption, an upload and a reply each need a copy of the file. */
export const FILE_COPIES = 2;

/** The memory that a file of this size takes. */
export const countedBytes = (bytes: number): number =>
  FILE_COPIES * Math.max(bytes, LEAST_COUNTED_BYTES);

const BUSY =
  "backups and restores fill their share of memory-usage-limit: raise it, or lower --concurrency";

export interface HeldFile {
  /** The same for each attempt. Files that share it only share a position. */
  readonly id: number;
  readonly bytes: number;
}

/** The file that the store makes or reads for the call, if there is one. */
export function fileOf({ method, request }: TikvCall): HeldFile | undefined {
  if (method === "KvImport") {
    const source = request.file?.source;
    return source && { id: Number.parseInt(source.name, 10), bytes: source.fileBytes };
  }
  const file = method === "KvScan" || method === "RawScan" ? request.file : undefined;
  if (file?.mark !== 0n) return undefined;
  return { id: crc32(file.first, 0, file.first.length, 0), bytes: file.maxBytes };
}

export class FileAdmission {
  readonly #memory: Slots;
  readonly #clock: Pick<Clock, "sleep">;
  /** The positions of refused files by their ids, the latest refusal last. */
  readonly #refused = new Map<number, number>();

  constructor(memory: Slots, clock: Pick<Clock, "sleep">) {
    this.#memory = memory;
    this.#clock = clock;
  }

  async admit({ id, bytes }: HeldFile, cancelled: Signal): Promise<Release | RegionError> {
    const position = this.#refused.get(id) ?? this.#memory.nextPosition();
    this.#refused.delete(id);
    const late = new Ending();
    void this.#clock.sleep(ADMIT_WITHIN_MS, late).then(() => late.abort());
    const counted = countedBytes(bytes);
    const release = await this.#memory.take(counted, eitherOf(late, cancelled), position);
    late.abort();
    if (release !== undefined) return release;
    this.#refused.set(id, position);
    const [oldest] = this.#refused.keys();
    if (this.#refused.size > MAX_WAITING) this.#refused.delete(oldest!);
    return serverIsBusy(BUSY, BACKOFF_MS);
  }
}
