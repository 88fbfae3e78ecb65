/** A `KvScan` that asks for the mark of a backup (`region/backup-marks.ts`). */
import type { Ticket } from "../../base/ids.ts";
import type { ScanRequest } from "../../protocol/gen/kvrpcpb.ts";
import { encodeEntry } from "../../region/command.ts";
import { epochOf } from "../../region/descriptor.ts";
import { propose } from "../../region/drive.ts";
import { admit } from "../admission/checks.ts";
import type { ReadsTurn } from "./turn.ts";

/** The call is answered when its entry is applied. */
export function onBackupMark(turn: ReadsTurn, ticket: Ticket, request: ScanRequest): void {
  const { context, file, version: ts } = request;
  const replica = admit(turn, ticket, { method: "KvScan", request }, context, true);
  if (replica === undefined) return;

  const { version } = epochOf(replica.region);
  const logFrom = file!.isLog ? file!.baseVersion : undefined;
  const mark = { version, id: file!.mark, ts, baseId: file!.baseMark, logFrom };
  const data = encodeEntry({ type: "backup_mark", ...mark }, turn.wire);
  propose(turn, replica, [{ data, callers: [{ ticket, method: "KvScan", commands: 0 }] }]);
}
