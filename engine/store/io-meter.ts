/**
 * Finds the cause of each effect of a store (docs/design/simulator.md#cost). A driver has one meter
 * for each process. It counts jobs and the messages between stores itself, because only it sees
 * their slices and their encoded sizes.
 */
import type { DataFile } from "../protocol/gen/kvrpcpb.ts";
import { hasPairs, replyPayloadBytes, responseBytes } from "../protocol/sizes.ts";
import type { RaftEnvelope, StoreMessage } from "../region/types.ts";
import { lengthOf } from "../storage/backup-file/format.ts";
import { countMessage, countWrites } from "../storage/io-counts.ts";
import type { Cause, IoCount, IoCounts } from "../storage/io-counts.ts";
import type { Job } from "../storage/lsm/types.ts";
import type { StoreState } from "./state.ts";
import type { StoreEffect } from "./types.ts";

/** With more followers or transfers all are forgotten, and their next repeats count as new. */
const MAX_FOLLOWERS = 1 << 16;
const MAX_TRANSFERS = 1 << 10;

/** The fields of any response that decide its cause and its size. */
interface Response {
  readonly regionError?: unknown;
  readonly file?: DataFile;
  readonly value?: Uint8Array;
  readonly data?: Uint8Array;
}

export function causeOfJob(job: Job): Cause {
  if (job.type === "compaction") return job.purge === undefined ? "compaction" : "purge";
  return job.type === "flush" ? "flush" : job.type === "extract" ? "snapshot" : "import";
}

export class IoMeter {
  readonly counts: IoCounts;
  /** The last entry that each follower has been sent, by peer id. */
  readonly #entries = new Map<number, { term: number; index: number }>();
  /** The last piece that each transfer has sent. */
  readonly #pieces = new Map<string, number>();

  /** `counts` are those of the store's `DiskReads`, which counts the reads of steps. */
  constructor(counts: IoCounts) {
    this.counts = counts;
  }

  /** Counts a write, a reply or a call to PD. `state` is the result of its step. */
  count(effect: StoreEffect, state: StoreState): void {
    const { counts } = this;
    if (effect.type === "reply") this.#countReply(effect.reply.response as Response);
    else if (effect.type === "write")
      countWrites(counts[effect.lane === "log" ? "log" : tableLaneCause(state)], effect.operations);
    else if (effect.type === "ask_placement") countMessage(counts.placement, 0);
    else if (effect.type === "refuse") countMessage(counts.request, 0);
    else if (effect.type === "stream" && effect.action === "send")
      countMessage(counts.request, responseBytes(effect.reply.response));
  }

  /** Where a message to another store counts. Call it once for each, in their order. */
  countOf(message: StoreMessage): IoCount {
    const { counts } = this;
    if (message.type === "raft") return this.#countOfRaft(message);
    if (message.type === "snapshot_chunk") {
      const transfer = `${message.to} ${message.index}`;
      return this.#repeatsPiece(transfer, message.sequence) ? counts.repeat : counts.snapshot;
    }
    if (message.type === "ingest_chunk") {
      const transfer = `${message.to} ${message.term} ${message.id}`;
      return this.#repeatsPiece(transfer, message.sequence) ? counts.repeat : counts.import;
    }
    if (message.type === "ingest_ack" || message.type === "ingest_release") return counts.import;
    return message.type === "snapshot_ack" ? counts.snapshot : counts.control;
  }

  #countReply(response: Response): void {
    const { counts } = this;
    if (response.regionError !== undefined) return countMessage(counts.repeat, 0);
    const bytes = response.value ?? response.data;
    if (bytes !== undefined) return countMessage(counts.request, bytes.length);
    const { file } = response;
    if (file !== undefined) return countMessage(counts.backup, lengthOf(file.buffers));
    countMessage(counts.request, hasPairs(response) ? replyPayloadBytes(response) : 0);
  }

  #countOfRaft({ to, message }: RaftEnvelope): IoCount {
    const { counts } = this;
    if (message.type === "append_response") return counts.log;
    if (message.type !== "append_request") return counts.control;
    const { term, previousIndex, entries } = message;
    if (entries.length === 0) return counts.log;
    const index = previousIndex + entries.length;
    const sent = this.#entries.get(to);
    if (sent?.term !== term) {
      if (this.#entries.size >= MAX_FOLLOWERS) this.#entries.clear();
      this.#entries.set(to, { term, index });
      return counts.log;
    }
    const isRepeat = previousIndex < sent.index;
    if (index > sent.index) sent.index = index;
    return isRepeat ? counts.repeat : counts.log;
  }

  #repeatsPiece(transfer: string, sequence: number): boolean {
    if (sequence <= (this.#pieces.get(transfer) ?? -1)) return true;
    if (this.#pieces.size >= MAX_TRANSFERS) this.#pieces.clear();
    this.#pieces.set(transfer, sequence);
    return false;
  }
}

/** The table lane has one write in flight, so the state describes that of the last effect. */
function tableLaneCause({ storage, disk }: StoreState): Cause {
  const { writing } = storage.tree;
  if (writing?.type !== "files") return "manifest";
  const isSnapshot = disk.fileWrites.some(({ ticket }) => ticket === writing.request.ticket);
  return isSnapshot ? "snapshot" : "import";
}
