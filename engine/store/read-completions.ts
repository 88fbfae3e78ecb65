/** Continues the readers whose disk reads have completed (`storage/table/disk-reads.ts`). */
import { unreachable } from "../base/assert.ts";
import type { RegionId, Ticket } from "../base/ids.ts";
import { resumeApply } from "../region/drive.ts";
import { releaseWaiter, type WaiterKind } from "../region/try-read.ts";
import { setFeeds } from "./feed/turn.ts";
import { ESTIMATE_WAITER } from "./gc/estimate.ts";
import { tickGc } from "./gc/worker.ts";
import { resumeWokenReads } from "./reads/pool.ts";
import { continueScans } from "./resolved-ts/rounds.ts";
import { continueSampling } from "./space/obsolete-data.ts";
import { deleteExpired } from "./space/ttl.ts";
import { resumeMeasuring } from "./split/checker.ts";
import { resumeSplit } from "./split/requests.ts";
import type { StoreTurn } from "./turn.ts";
import { continueRereading } from "./disk/damage.ts";
import { continueVerification } from "./verification/pass.ts";

export function resumeWaiters(turn: StoreTurn): void {
  let reads: Set<Ticket> | undefined;
  for (const waiter of turn.tables.reads.takeWoken()) {
    const { id } = waiter;
    const kind = waiter.kind as WaiterKind;
    switch (kind) {
      case "read":
        (reads ??= new Set()).add(id as Ticket);
        break;
      case "apply":
      case "region_size":
      case "split_keys": {
        const replica = turn.replicas.get(id as RegionId);
        if (replica !== undefined && kind === "split_keys") resumeSplit(turn, replica);
        if (replica !== undefined)
          (kind === "apply" ? resumeApply : resumeMeasuring)(turn, replica);
        break;
      }
      case "lock_scan":
        continueScans(turn);
        break;
      case "gc":
        tickGc(turn);
        break;
      case "sampling":
        if (waiter.id === ESTIMATE_WAITER) tickGc(turn);
        else continueSampling(turn);
        break;
      case "ttl":
        deleteExpired(turn);
        break;
      case "feed_scan":
      case "feed_values":
        setFeeds(turn, { isUrgent: true });
        break;
      case "reread":
        continueRereading(turn);
        break;
      case "verification":
        continueVerification(turn);
        break;
      case "optional":
        releaseWaiter(turn, kind, id);
        break;
      case "other_kind":
        break;
      case "write":
      case "import":
        // Writes and imports need no wake-up here: their queues run whatever no longer waits.
        break;
      default:
        unreachable(kind);
    }
  }
  if (reads !== undefined) resumeWokenReads(turn, reads);
}
