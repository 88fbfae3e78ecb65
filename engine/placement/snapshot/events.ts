/** Passes the effects of Raft and storage to the checkpoint or transfer that they concern. */
import { unreachable } from "../../base/assert.ts";
import type { Ticket } from "../../base/ids.ts";
import type { Turn } from "../turn.ts";
import { onCheckpointWritten, removeObsoleteFiles } from "./checkpoint.ts";
import { onChunkWritten } from "./receive.ts";
import { sendChunk } from "./send.ts";

export function handleSnapshotEvents(turn: Turn): void {
  const events = turn.snapshotEvents;
  for (let event = events.shift(); event !== undefined; event = events.shift()) {
    switch (event.type) {
      case "send":
        sendChunk(turn, event.transfer);
        break;
      case "written":
        onWritten(turn, event.ticket, event.failure);
        break;
      case "checkpointed":
        removeObsoleteFiles(turn, event.index);
        break;
      default:
        unreachable(event);
    }
  }
}

function onWritten(turn: Turn, ticket: Ticket, failure: string | undefined): void {
  const { checkpoint, incoming } = turn.draft.snapshots;
  const ok = failure === undefined;
  if (checkpoint?.file.ticket === ticket) onCheckpointWritten(turn, checkpoint, ok);
  else if (incoming?.file.ticket === ticket) onChunkWritten(turn, incoming, ok);
  else return;
  if (ok) return;
  turn.effects.push({
    type: "log",
    level: "warn",
    message: "cannot write a catalog file",
    fields: { reason: failure },
  });
}
