/**
 * A fault at one request of a user's program, as schedules store it. The request triggers it,
 * whatever the time, and `frontends/proptest/calls/` carries it out.
 */
import type { StoredFaultEvent } from "../base/decisions/schedule.ts";
import { seconds } from "../base/trace/trace.ts";
import { lasting, type TimedFault } from "./definition.ts";

export interface RequestFault {
  readonly type: "at_request";
  readonly client: string;
  /** The kind of the request and the tables of its keys, such as `prewrite order,stock`. */
  readonly site: string;
  /** Counts the client's requests of this site, from 1 and across restarts. */
  readonly number: number;
  /** The request in words. */
  readonly request: string;
  readonly action: "cut" | "late" | "split" | "crash" | "pause" | "collect" | "hold";
  /** Before the request leaves, before its answer arrives, or after the code has handled that. */
  readonly moment: "request" | "answer" | "after";
  /** What ends the fault before its time is up. */
  readonly until: keyof typeof CONDITIONS;
}

const CONDITIONS = {
  time: "",
  failure: "its call fails",
  failures: "two of its calls have failed",
  read: "another call has read",
  write: "another call has written",
  table: "another call has written a related key",
  key: "another call has written one of its keys",
  rival: "another call competes with it",
} as const;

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
