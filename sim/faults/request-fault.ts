/** A fault at one request of a user's program, as schedules store it. */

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

export const CONDITIONS = {
  time: "",
  failure: "its call fails",
  failures: "two of its calls have failed",
  read: "another call has read",
  write: "another call has written",
  table: "another call has written a related key",
  key: "another call has written one of its keys",
  rival: "another call competes with it",
} as const;
