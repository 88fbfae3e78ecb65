/**
 * Defines the fault at one request of a user's program. The request triggers it, whatever the time,
 * and `frontends/proptest/calls/` carries it out.
 */
import type { StoredFaultEvent } from "../base/decisions/schedule.ts";
import { seconds } from "../base/trace/trace.ts";
import { lasting, type TimedFault } from "./definition.ts";
import { type RequestFault, CONDITIONS } from "./request-fault.ts";

export const isRequestFault = (event: StoredFaultEvent): event is RequestFault =>
  event.type === "at_request";

export const AT_REQUEST: TimedFault<never, RequestFault> = {
  types: [],
  events: {
    at_request: {
      client: "text",
      site: "text",
      number: "number",
      request: "text",
      action: "text",
      moment: "text",
      until: "text",
    },
  },
  draw: () => undefined,
  inject: () => ({ end: undefined }),
  describe,
};

function describe(fault: RequestFault, lastsUs: number): string {
  const { client, request, action, moment, until } = fault;
  const message = moment === "request" ? `its ${request}` : `the answer to its ${request}`;
  const when =
    request === "sleep"
      ? "while it sleeps"
      : `${moment === "after" ? "after" : "before"} ${message}`;
  const cutOff = `it is cut off until ${CONDITIONS[until]}`;
  const duration =
    until === "time"
      ? lasting(lastsUs)
      : `until ${CONDITIONS[until]} (at most ${seconds(lastsUs)})`;
  return {
    cut: `${client}: ${message} is lost, and ${cutOff}`,
    late: `${client}: ${message} is delayed, and ${cutOff}`,
    split: `${client}: a split divides ${message}, one part is lost, and ${cutOff}`,
    crash: `${client} crashes ${when}`,
    pause: `${client} is paused ${when}, ${duration}`,
    collect: `${client} is paused ${when}, ${duration}, and garbage is collected`,
    hold: `${client}: ${message} is held ${duration}`,
  }[action];
}
