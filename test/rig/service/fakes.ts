/** A server of the request path that a test answers by hand. */
import { Ticket } from "../../../engine/base/ids.ts";
import type { Server, Waiter } from "../../../engine/service/ports.ts";

export class RecordingServer implements Server {
  readonly requests: unknown[] = [];
  readonly waiters: Waiter[] = [];

  ask(_: string, request: unknown, waiter: Waiter): Ticket {
    this.requests.push(request);
    return Ticket(this.waiters.push(waiter));
  }
}
