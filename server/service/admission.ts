/** Gives each HTTP/2 connection its admission queue. */
import { AdmissionQueue } from "../../engine/service/admission/queue.ts";
import { ReplyGate } from "../../engine/service/admission/reply-gate.ts";
import type { ServerCall } from "../../runtime/grpc/server-call.ts";
import { BACKGROUND_TIMERS } from "../../runtime/timers.ts";
import type { Requests } from "./requests.ts";

/** The connection resumes it after each read and write of its socket. */
export function queueOf({ connection }: ServerCall, requests: Requests): AdmissionQueue {
  connection.backlog ??= new AdmissionQueue(requests, new ReplyGate(connection, BACKGROUND_TIMERS));
  return connection.backlog as AdmissionQueue;
}
