/**
 * `BatchCommands`: a stream that carries many calls at once. Each command becomes a request of its
 * own; the answers that a turn of the event loop yields leave as one message, in any order.
 */
import type { Ticket } from "../../engine/base/ids.ts";
import {
  BatchCommandsEmptyResponse,
  BatchCommandsResponse,
} from "../../engine/protocol/gen/tikvpb.ts";
import type {
  BatchCommandsRequest,
  BatchCommandsResponse_Response,
} from "../../engine/protocol/gen/tikvpb.ts";
import { batchResponseOf, callOfBatchCommand } from "../../engine/protocol/services.ts";
import type { TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { notLeader, regionErrorReply, serverIsBusy } from "../../engine/region/errors.ts";
import type { Handler, ServerCall } from "../grpc/server-call.ts";
import * as status from "../grpc/status.ts";
import { inMicrotask } from "../microtask.ts";
import { queueOf } from "./admission.ts";
import type { AdmittedWaiter } from "../../engine/service/admission.ts";
import type { Requests } from "./requests.ts";
import { STOPPING } from "./handler.ts";
import type { HealthFeedback } from "../../engine/protocol/gen/kvrpcpb.ts";

/** Told of each command that was answered: its method, and how long that took. */
export type ObserveCommand = (method: string, milliseconds: number) => void;

/** What a command is answered with that this version does not know, or that the store refused. */
const NO_ANSWER: BatchCommandsResponse_Response = { cmd: undefined };

/** Of one message, whose commands all start in one turn. Clients send up to 128 by default. */
export const MAX_COMMANDS = 16_384;

/** Replies beyond this size are encoded at once, so that they count as unsent. */
const MESSAGE_BYTES = 256 << 10;

/** As in TiKV, a stream carries health feedback this often, and whenever it is asked for. */
const FEEDBACK_MS = 1000;

type Feedback = (() => HealthFeedback) | undefined;

/** One stream with the answers of the current turn. */
class Batch {
  readonly call: ServerCall;
  /** Commands not answered yet. */
  open = 0;
  halfClosed = false;
  draining = false;
  /** When the first answer of this turn was added. */
  answeredAt = 0;
  #responses: BatchCommandsResponse_Response[] = [];
  #requestIds: number[] = [];
  #bytes = 0;
  #flushing = false;
  readonly #feedback: Feedback;
  #feedbackAt = 0;

  constructor(call: ServerCall, feedback: Feedback) {
    this.#feedback = feedback;
    this.call = call;
  }

  add(requestId: number, response: BatchCommandsResponse_Response, bytes = 0): void {
    if (response.cmd?.case === "getHealthFeedback") this.#feedbackAt = 0;
    this.#responses.push(response);
    this.#requestIds.push(requestId);
    this.#bytes += bytes;
    if (this.#bytes >= MESSAGE_BYTES) this.#send();
    if (this.#flushing) return;
    this.#flushing = true;
    this.answeredAt = performance.now();
    inMicrotask(() => this.#flush());
  }

  #flush(): void {
    this.#flushing = false;
    if (this.#responses.length > 0) this.#send();
    this.endIfDone();
  }

  #send(): void {
    const now = performance.now();
    const healthFeedback = now >= this.#feedbackAt ? this.#feedback?.() : undefined;
    if (healthFeedback !== undefined) this.#feedbackAt = now + FEEDBACK_MS;
    this.call.sendNow(
      BatchCommandsResponse.make({
        responses: this.#responses,
        requestIds: this.#requestIds,
        healthFeedback,
      }),
    );
    this.#responses = [];
    this.#requestIds = [];
    this.#bytes = 0;
  }

  endIfDone(): void {
    if (this.open > 0 || this.#flushing) return;
    if (this.halfClosed) this.call.end();
    else if (this.draining) this.call.end(status.UNAVAILABLE, STOPPING);
  }
}

class CommandWaiter implements AdmittedWaiter {
  ticket: Ticket | undefined = undefined;
  readonly #batch: Batch;
  readonly #requestId: number;
  readonly #method: TikvCall["method"];
  readonly #arrivedAt: number;
  readonly #observe: ObserveCommand;

  constructor(
    batch: Batch,
    requestId: number,
    method: TikvCall["method"],
    arrivedAt: number,
    observe: ObserveCommand,
  ) {
    this.#batch = batch;
    this.#requestId = requestId;
    this.#method = method;
    this.#arrivedAt = arrivedAt;
    this.#observe = observe;
  }

  get call(): ServerCall {
    return this.#batch.call;
  }

  get ended(): boolean {
    return this.call.ended;
  }

  answered(response: unknown, bytes?: number): void {
    // The machine answers a call with the response of its own method.
    const reply = { method: this.#method, response } as TikvReply;
    this.#batch.open -= 1;
    this.#batch.add(this.#requestId, batchResponseOf(reply), bytes);
    this.#observe(this.#method, this.#batch.answeredAt - this.#arrivedAt);
  }

  /**
   * A status would end all commands of the stream: the client gets an answer without content
   * instead.
   */
  refused(code: number, message: string): void {
    if (code === status.RESOURCE_EXHAUSTED) {
      return this.answered(regionErrorReply(this.#method, serverIsBusy(message, 0)).response);
    }
    this.#batch.open -= 1;
    this.#batch.add(this.#requestId, NO_ANSWER);
  }
}

export function createBatchHandler(
  requests: Requests,
  observe: ObserveCommand,
  feedback?: Feedback,
): Handler {
  return {
    message(call, message) {
      const batch = batchOf(call, feedback);
      const { requests: commands, requestIds } = message as BatchCommandsRequest;
      if (commands.length > MAX_COMMANDS) {
        const cause = `the message has ${commands.length} commands, the limit is ${MAX_COMMANDS}`;
        return call.abort(status.RESOURCE_EXHAUSTED, cause);
      }
      const arrivedAt = performance.now();
      for (let i = 0; i < commands.length; i++) {
        const command = commands[i]!;
        const requestId = requestIds[i] ?? 0;
        const asked = callOfBatchCommand(command);
        if (asked === undefined) {
          batch.add(requestId, emptyAnswer(command));
        } else if (batch.draining) {
          // Clients then look for another leader; the stream can end.
          const error = notLeader(regionOf(asked), undefined);
          batch.add(requestId, batchResponseOf(regionErrorReply(asked.method, error)));
        } else {
          batch.open += 1;
          const waiter = new CommandWaiter(batch, requestId, asked.method, arrivedAt, observe);
          queueOf(call, requests).admit(asked.method, asked.request, waiter);
        }
      }
    },
    halfClosed(call) {
      const batch = batchOf(call, feedback);
      batch.halfClosed = true;
      batch.endIfDone();
    },
    cancelled(call) {
      if (batchOf(call, feedback).open > 0) requests.cancelAll(call);
    },
    draining(call) {
      const batch = batchOf(call, feedback);
      batch.draining = true;
      batch.endIfDone();
    },
  };
}

function batchOf(call: ServerCall, feedback: Feedback): Batch {
  if (call.context instanceof Batch) return call.context;
  const batch = new Batch(call, feedback);
  call.context = batch;
  return batch;
}

/** Of calls that concern one. */
const regionOf = ({ request }: TikvCall): number =>
  "context" in request ? (request.context?.regionId ?? 0) : 0;

function emptyAnswer({
  cmd,
}: BatchCommandsRequest["requests"][number]): BatchCommandsResponse_Response {
  if (cmd?.case !== "empty") return NO_ANSWER;
  const value = BatchCommandsEmptyResponse.make({ testId: cmd.value.testId });
  return { cmd: { case: "empty", value } };
}
