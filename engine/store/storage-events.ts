/** Dispatches storage events to replicas and subsystems. */
import { describeFailure, isDenial } from "../storage/disk.ts";
import type { Ticket } from "../base/ids.ts";
import { drive } from "../region/drive.ts";
import { onGenerated, onGenerationFailed } from "../region/snapshot/generation.ts";
import { onFilesFailed, onFilesWritten } from "../region/snapshot/receive.ts";
import type { Replica } from "../region/replica.ts";
import { advanceSending } from "../region/snapshot/send.ts";
import { warnOfFailedWrite } from "../storage/write-warning.ts";
import type { StorageEffect } from "../storage/types.ts";
import { onFlushed } from "./space/flush.ts";
import { noteExpiry } from "./pd/expiry-report.ts";
import { onRegistrationDurable } from "./pd/registration.ts";
import { onPromiseDurable } from "./leases/promises.ts";
import type { StoreTurn } from "./turn.ts";
import { trimTombstones } from "./replicas/tombstones.ts";
import { onPiecesWritten, onTablesStaged } from "./import/receive.ts";
import { onBuilt } from "./import/tables.ts";
import { onAppended } from "./import/write.ts";
import { applySendResult } from "./replicas/snapshots.ts";
import { onCompactionDamage } from "./disk/damage.ts";

/** The delay before a failed table write is retried. */
const RETRY_MS = 1000;

export function onStorageEvent(turn: StoreTurn, effect: StorageEffect): void {
  switch (effect.type) {
    case "durable":
      onDurable(turn, effect.ticket);
      return;
    case "log":
      turn.effects.push(effect);
      return;
    case "opened":
      turn.disk.opened = true;
      return;
    case "flushed":
      onFlushed(turn, effect.applyStates, effect.layer === "memtable");
      trimTombstones(turn, effect.applyStates);
      return;
    case "extracted": {
      const replica = turn.replicas.get(effect.applyState.region);
      if (replica?.generation?.ticket !== effect.ticket) turn.tree.release(effect.ticket);
      else {
        const made = onGenerated(turn, replica, effect.applyState, effect.tables, effect.source);
        applySendResult(turn, advanceSending(turn, made));
      }
      return;
    }
    case "extract_failed": {
      const { failure, ticket } = effect;
      const replica = turn.replicas.all().find(({ generation }) => generation?.ticket === ticket);
      if (replica !== undefined) applySendResult(turn, onGenerationFailed(turn, replica, failure));
      return;
    }
    case "files_written":
    case "files_failed": {
      const { ticket } = effect;
      onAppended(turn, ticket, effect.type === "files_failed" ? effect.reason : undefined);
      onPiecesWritten(turn, ticket, effect.type === "files_written");
      const replica = takeFileWriter(turn, ticket);
      if (replica === undefined) return;
      const handle = effect.type === "files_written" ? onFilesWritten : onFilesFailed;
      turn.replicas.put(handle(turn, replica, ticket));
      return;
    }
    case "built":
      if ((effect.restored?.expiring ?? 0) > 0) noteExpiry(turn);
      onBuilt(turn, effect.ticket, effect.tables, effect.restored);
      return;
    case "staged":
      onTablesStaged(turn, effect.staged);
      return;
    case "files_dropped":
      turn.disk.fileWrites = turn.disk.fileWrites.filter(({ ticket }) => ticket !== effect.ticket);
      return;
    case "damaged":
      onCompactionDamage(turn, effect.damage);
      return;
    case "stalled":
      turn.disk.retryAt = turn.now.monotonicMs + RETRY_MS;
      turn.disk.warnedAt = warnOfFailedWrite(turn, turn.disk.warnedAt, effect);
      return;
    case "failed":
      turn.disk.failure = { reason: effect.reason, file: effect.file };
      turn.effects.push({
        type: "log",
        level: "error",
        message: isDenial(effect.reason)
          ? "a write is not allowed: the store rejects all requests until it is restarted"
          : "disk write failed: the store rejects all requests until it is restarted",
        fields: { reason: describeFailure(effect.reason), file: effect.file },
      });
      return;
    default:
      return;
  }
}

/** The replica that waits for this write of its tables; it may be gone. */
function takeFileWriter(turn: StoreTurn, ticket: Ticket): Replica | undefined {
  const write = turn.disk.fileWrites.find((other) => other.ticket === ticket);
  if (write === undefined) return undefined;
  turn.disk.fileWrites = turn.disk.fileWrites.filter((other) => other !== write);
  return turn.replicas.get(write.region);
}

/** Notifies the Raft groups whose log batches up to `ticket` are durable. */
function onDurable(turn: StoreTurn, ticket: Ticket): void {
  onRegistrationDurable(turn, ticket);
  onPromiseDurable(turn, ticket);
  const done = turn.disk.unsynced.filter((batch) => batch.ticket <= ticket);
  if (done.length === 0) return;
  turn.disk.unsynced = turn.disk.unsynced.slice(done.length);
  for (const { persisting } of done) {
    for (const { region, peer, ticket: persisted } of persisting) {
      const replica = turn.replicas.get(region);
      if (replica === undefined || replica.peer.id !== peer) continue;
      drive(turn, replica, { type: "persisted", ticket: persisted });
    }
  }
}
