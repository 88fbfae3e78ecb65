/** The client library's change feed stream over the simulated network. */
import { FeedInbox } from "../../client/core/feed/inbox.ts";
import type { FeedStream } from "../../client/core/ports.ts";
import type { FeedCall, FeedReply } from "../../engine/protocol/services.ts";
import { CANCELLED, UNAVAILABLE } from "../../engine/protocol/status.ts";
import type { Machine, World } from "../kernel/world.ts";
import { type ClientStream, openStream } from "../kernel/streams.ts";
import { resolveName, WRONG_NODE_ANSWERED } from "../kernel/connections.ts";
import { emit } from "../kernel/run-state.ts";
import { nameOf } from "../kernel/names.ts";
import type { Event } from "../../engine/protocol/gen/cdcpb.ts";

const isRejection = ({ event }: Event): boolean =>
  event?.case === "error" && (event.value.notLeader ?? event.value.regionNotFound) !== undefined;

/** `whenRunning` resolves when the client is neither paused nor gone. */
export function simulatedFeed(
  world: World,
  node: number,
  named: Machine | undefined,
  whenRunning: () => Promise<void>,
): FeedStream {
  const store = named && resolveName(world, named);
  const wrong =
    named !== undefined && store !== undefined && store !== named
      ? { caller: nameOf(world, node), named, to: store, incarnation: store.incarnation }
      : undefined;
  let registeredUs = 0;
  const inbox = new FeedInbox();
  let stream: ClientStream<FeedCall> | undefined;
  if (store === undefined) inbox.end({ code: UNAVAILABLE, message: "no such host" });
  return {
    send(request) {
      if (request.request === undefined) registeredUs = world.timeUs;
      const call: FeedCall = { method: "EventFeedV2", request };
      if (stream !== undefined || store === undefined) return stream?.send(call);
      stream = openStream<FeedCall, FeedReply>(world, node, store, call, {
        message({ response }, consumed) {
          world.needsDrain = true;
          inbox.push(response, consumed);
        },
        ended(code, message) {
          world.needsDrain = true;
          inbox.end({ code, message });
        },
      });
    },
    async receive() {
      const answer = await inbox.receive();
      await whenRunning();
      if (wrong !== undefined && answer.ok && answer.reply.events.some(isRejection))
        emit(world, WRONG_NODE_ANSWERED, wrong, registeredUs);
      return answer;
    },
    cancel() {
      stream?.cancel();
      inbox.end({ code: CANCELLED, message: "cancelled" });
    },
  };
}
