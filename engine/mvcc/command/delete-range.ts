/** `DeleteRange`: removes a range physically, bypassing MVCC. It is for data no longer read. */
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { type DeleteRangeRequest, DeleteRangeResponse } from "../../protocol/gen/kvrpcpb.ts";
import { Draft } from "../draft.ts";
import { type Evaluation, NOTHING } from "../evaluation.ts";
import { rangeOf } from "../keys.ts";

/** Reads nothing. `notify_only` deletes nothing: it is for replicas with their own storage. */
export function deleteRange(
  request: DeleteRangeRequest,
  bounds: KeyRange,
): Evaluation<DeleteRangeResponse> {
  const range = within(rangeOf(request), bounds);
  const draft = new Draft();
  if (!request.notifyOnly && !isEmptyRange(range)) draft.deleteRange(range.start, range.end);
  return {
    operations: draft.operations,
    response: DeleteRangeResponse.make(),
    released: NOTHING,
    memoryLocks: NOTHING,
    blockedBy: undefined,
    damage: undefined,
  };
}
