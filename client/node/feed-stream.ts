/**
 * A change feed stream to one store. It has a connection of its own, so that a consumer that does
 * not read holds up no other call.
 */
import { FeedInbox } from "../core/feed/inbox.ts";
import type { FeedStream } from "../core/ports.ts";
import { CHANGE_DATA_SERVICE } from "../../engine/protocol/services.ts";
import type { GrpcClient } from "../../runtime/grpc/client.ts";

/** Messages that are read ahead. Beyond them, HTTP/2 flow control stops the store. */
const READ_AHEAD = 4;

/** Closes `client` when the stream ends. */
export function openFeedStream(client: GrpcClient, onEnded: () => void): FeedStream {
  const inbox = new FeedInbox();
  const regulate = (): void => stream.setPaused?.(inbox.size >= READ_AHEAD);
  const stream = client.stream(
    CHANGE_DATA_SERVICE.methods.EventFeedV2,
    {
      message(event) {
        inbox.push(event, regulate);
        regulate();
      },
      ended(status) {
        inbox.end(status);
        client.close();
        onEnded();
      },
    },
    { metadata: { features: "stream-multiplexing" } },
  );
  return {
    send: (request) => stream.send(request),
    receive: () => inbox.receive(),
    cancel: () => stream.cancel(),
  };
}
