/**
 * Answers a guest's lone timestamp or get between two steps, as the owner's own direct calls are
 * answered. Calls beside others, and those that a direct call cannot answer, go on to admission.
 *
 * A `KvGet` without a context asks for the value at a new timestamp, which saves the guest a round
 * trip. Its answer is a region error if the guest must take a timestamp and send a usual request.
 */
import { logicalOf, physicalOf, Timestamp } from "../../engine/base/timestamp.ts";
import { catalogOf } from "../../engine/placement/index.ts";
import type { GetResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import { type TsoRequest, TsoResponse } from "../../engine/protocol/gen/pdpb.ts";
import { type BatchCommandsRequest } from "../../engine/protocol/gen/tikvpb.ts";
import { BatchCommandsResponse } from "../../engine/protocol/gen/tikvpb.ts";
import { notLeader, regionErrorReply } from "../../engine/region/errors.ts";
import type { Handler, ServerCall } from "../../runtime/grpc/server-call.ts";
import type { Hosts } from "../nodes.ts";

const SEND_AGAIN = regionErrorReply("KvGet", notLeader(0, undefined)).response as GetResponse;

export const withLoneTimestamps = (handler: Handler, { member, direct }: Hosts): Handler => ({
  ...handler,
  message(call, message) {
    const { header, count } = message as TsoRequest;
    const { clusterId } = catalogOf(member.driver.state);
    // The responses of a stream keep the order of its requests.
    const isLone = count === 1 && member.requests.size === 0 && header?.clusterId === clusterId;
    const issued = isLone ? direct.grant(performance.now()) : undefined;
    if (issued === undefined) return handler.message(call, message);
    const timestamp = { physical: physicalOf(issued), logical: logicalOf(issued), suffixBits: 0 };
    call.sendNow(
      TsoResponse.make({ header: { clusterId: clusterId!, error: undefined }, count, timestamp }),
    );
  },
});

export const withLoneGets = (handler: Handler, { store, direct }: Hosts): Handler => ({
  ...handler,
  message(call, message) {
    const batch = message as BatchCommandsRequest;
    // A guest asks for a new timestamp only while it has no other call, so that command is first.
    const command = batch.requests[0]?.cmd;
    if (command?.case !== "get") return handler.message(call, message);
    const { context, key, version } = command.value;
    const isLatest = context === undefined;
    const isLone = isLatest || (batch.requests.length === 1 && store.requests.size === 0);
    const at = isLatest ? undefined : Timestamp(version);
    const found =
      isLone && call.connection.outbox.room > 0
        ? direct.getNow(performance.now(), key, at)
        : undefined;
    if (found === undefined && !isLatest) return handler.message(call, message);
    reply(call, batch.requestIds[0] ?? 0, found ?? SEND_AGAIN);
    if (batch.requests.length === 1 && batch.cancelledIds.length === 0) return;
    const rest = { requests: batch.requests.slice(1), requestIds: batch.requestIds.slice(1) };
    handler.message(call, { ...batch, ...rest });
  },
});

function reply(call: ServerCall, requestId: number, value: GetResponse): void {
  const responses = [{ cmd: { case: "get", value } } as const];
  const response = BatchCommandsResponse.make({ responses, requestIds: [requestId] });
  call.sendNow(response, value.value.length);
}
