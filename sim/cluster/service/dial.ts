/** The client's side of a batch stream or of a forwarded call, over an ordered channel. */
import { type Status, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import type { ClientStream, StreamEvents } from "../../../engine/service/rpc.ts";
import { Channel, CONNECTION_LOST } from "../../kernel/channel.ts";
import type { Machine, World } from "../../kernel/world.ts";
import type { CallOutput, SimulatedCall } from "./call.ts";

const LOST: Status = { code: UNAVAILABLE, message: CONNECTION_LOST };

/** `accept` runs at the server, when the first message arrives. */
export function dial(
  world: World,
  from: number,
  to: Machine,
  name: string,
  accept: (output: CallOutput) => SimulatedCall,
  events: StreamEvents<unknown>,
): ClientStream<unknown> {
  const channel = new Channel(world, from, to, name);
  const incarnation = world.servers[from]?.incarnation;
  let call: SimulatedCall | undefined;
  let hasEnded = false;
  let isHalfClosed = false;
  const isOpen = (): boolean => !hasEnded && world.servers[from]?.incarnation === incarnation;
  const end = (status: Status): void => {
    if (!isOpen()) return;
    hasEnded = true;
    events.ended(status);
  };
  const output: CallOutput = {
    message: (message) =>
      channel.transmit("answer", message, () => isOpen() && events.message(message)),
    ended: (status) => channel.transmit("answer", status, () => end(status)),
  };
  const toServer = (content: unknown, run: () => void): void =>
    channel.transmit("call", content, () => (channel.hasCrashed() ? output.ended(LOST) : run()));
  channel.keepAlive(isOpen, () => {
    if (!channel.hasCrashed()) call?.receiveClose();
    end(LOST);
  });
  return {
    send(message) {
      if (!isHalfClosed) toServer(message, () => (call ??= accept(output)).receive(message));
    },
    halfClose() {
      isHalfClosed = true;
      toServer("half close", () => call?.method.clientStreaming === true && call.receiveEnd());
    },
    cancel() {
      hasEnded = true;
      toServer("cancel", () => call?.receiveClose());
    },
  };
}
