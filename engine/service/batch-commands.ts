/**
 * `BatchCommands`: a stream that carries many calls at once. Each command becomes a request of its
 * own; the answers that a step yields leave as one message, in any order.
 */
import type { Ticket } from "../base/ids.ts";
import { BatchCommandsEmptyResponse, BatchCommandsResponse } from "../protocol/gen/tikvpb.ts";
import type {
  BatchCommandsRequest,
  BatchCommandsResponse_Response,
} from "../protocol/gen/tikvpb.ts";
import { batchResponseOf, callOfBatchCommand } from "../protocol/services.ts";
import type { TikvCall, TikvReply } from "../protocol/services.ts";
import { notLeader, regionErrorReply, serverIsBusy } from "../region/errors.ts";
import type { HealthFeedback } from "../protocol/gen/kvrpcpb.ts";
import * as status from "../protocol/status.ts";
import { STORE_METHODS } from "../protocol/store-methods.ts";
import type { AdmittedWaiter } from "./admission/entry.ts";
import type { AdmissionQueue } from "./admission/queue.ts";
import type { Hold, Timers } from "./ports.ts";
import { type Handler, type RpcCall, STOPPING } from "./rpc.ts";

export interface BatchPorts<Call> {
  readonly timers: Timers;
  /** Runs after the last effect of the current step. */
  afterStep(run: () => void): void;
  /** Returns the admission queue of the call's connection. */
  queueOf(call: Call): AdmissionQueue;
  /** Cancels the running requests of the call. */
  cancelAll(call: Call): void;
  cancel(ticket: Ticket): void;
  /** Reports the latency of each answered command. */
  readonly observe: (method: string, milliseconds: number) => void;
  readonly feedback: (() => HealthFeedback | undefined) | undefined;
}

/** The answer to an unknown command, and to one that the store has refused. */
const NO_ANSWER: BatchCommandsResponse_Response = { cmd: undefined };

/** Limits one message, whose commands all start in one turn. Clients send up to 128 by default. */
export const MAX_COMMANDS = 16_384;

/** Replies beyond this size are encoded at once, so that they count as unsent. */
const MESSAGE_BYTES = 256 << 10;

/** As in TiKV, a stream carries health feedback this often, and whenever it is asked for. */
const FEEDBACK_MS = 1000;

/** One stream with the answers of the current turn. */
class Batch {
  readonly call: RpcCall;
  readonly ports: BatchPorts<RpcCall>;
  /** Commands not answered yet. */
  open = 0;
  /** The scans, and the commands that have had to wait, by request id. */
  readonly cancellable = new Map<number, CommandWaiter>();
  halfClosed = false;
  draining = false;
  /** When the first answer of this turn was added. */
  answeredAt = 0;
  #responses: BatchCommandsResponse_Response[] = [];
  #requestIds: number[] = [];
  #bytes = 0;
  #flushing = false;
  #feedbackAt = 0;

  constructor(call: RpcCall, ports: BatchPorts<RpcCall>) {
    this.ports = ports;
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
    this.answeredAt = this.ports.timers.nowMs();
    this.ports.afterStep(() => this.#flush());
  }

  #flush(): void {
    this.#flushing = false;
    if (this.#responses.length > 0) this.#send();
    this.endIfDone();
  }

  #send(): void {
    const now = this.ports.timers.nowMs();
    const healthFeedback = now >= this.#feedbackAt ? this.ports.feedback?.() : undefined;
    if (healthFeedback !== undefined) this.#feedbackAt = now + FEEDBACK_MS;
    this.call.sendNow(
      BatchCommandsResponse.make({
        responses: this.#responses,
        requestIds: this.#requestIds,
        healthFeedback,
      }),
      this.#bytes,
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
  hidesCancellation = false;
  readonly hold: Hold | undefined;
  readonly #batch: Batch;
  readonly #requestId: number;
  readonly #method: TikvCall["method"];
  readonly #arrivedAt: number;
  #isClosed = false;

  constructor(batch: Batch, requestId: number, method: TikvCall["method"], arrivedAt: number) {
    this.hold = batch.call.hold;
    this.#batch = batch;
    this.#requestId = requestId;
    this.#method = method;
    this.#arrivedAt = arrivedAt;
  }

  get call(): RpcCall {
    return this.#batch.call;
  }

  get ended(): boolean {
    return this.#isClosed || this.call.ended;
  }

  /** The client has cancelled this command. */
  cancel(): void {
    this.#close();
    if (this.ticket !== undefined) this.#batch.ports.cancel(this.ticket);
  }

  answered(response: unknown, bytes?: number): void {
    // The machine answers a call with the response of its own method.
    const reply = { method: this.#method, response } as TikvReply;
    const unknown = unknownOutcome(reply);
    if (unknown !== undefined) return this.call.abort(status.UNAVAILABLE, unknown);
    this.#close();
    this.#batch.add(this.#requestId, batchResponseOf(reply), bytes);
    this.#batch.ports.observe(this.#method, this.#batch.answeredAt - this.#arrivedAt);
  }

  /**
   * A status would end all commands of the stream: the client gets an answer without content
   * instead.
   */
  refused(code: number, message: string): void {
    if (code === status.RESOURCE_EXHAUSTED) {
      return this.answered(regionErrorReply(this.#method, serverIsBusy(message, 0)).response);
    }
    this.#close();
    this.#batch.add(this.#requestId, NO_ANSWER);
  }

  #close(): void {
    const batch = this.#batch;
    this.#isClosed = true;
    batch.open -= 1;
    if (batch.cancellable.size > 0) batch.cancellable.delete(this.#requestId);
  }
}

/**
 * Why the store does not know whether a commit has happened. client-go fails the transaction on
 * `UndeterminedResult`. After a broken stream it learns the outcome from the next leader.
 */
const unknownOutcome = ({ method, response }: TikvReply): string | undefined =>
  method === "KvPrewrite" || method === "KvCommit"
    ? response.regionError?.undeterminedResult?.message
    : undefined;

export function batchHandler<Call extends RpcCall>(ports: BatchPorts<Call>): Handler<Call> {
  return {
    message(call, message) {
      const batch = batchOf(call, ports);
      const {
        requests: commands,
        requestIds,
        cancelledIds,
        reportsCancellations,
      } = message as BatchCommandsRequest;
      if (commands.length > MAX_COMMANDS) {
        const cause = `the message has ${commands.length} commands, the limit is ${MAX_COMMANDS}`;
        return call.abort(status.RESOURCE_EXHAUSTED, cause);
      }
      const arrivedAt = ports.timers.nowMs();
      const queue = ports.queueOf(call);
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
          const waiter = new CommandWaiter(batch, requestId, asked.method, arrivedAt);
          waiter.hidesCancellation = !reportsCancellations;
          queue.admit(asked.method, asked.request, waiter);
          if ((waiter.ticket === undefined || isScan(asked)) && !waiter.ended)
            batch.cancellable.set(requestId, waiter);
        }
      }
      for (const id of cancelledIds) batch.cancellable.get(id)?.cancel();
      batch.endIfDone();
    },
    halfClosed(call) {
      const batch = batchOf(call, ports);
      batch.halfClosed = true;
      batch.endIfDone();
    },
    cancelled(call) {
      if (batchOf(call, ports).open > 0) ports.cancelAll(call);
    },
    draining(call) {
      const batch = batchOf(call, ports);
      batch.draining = true;
      batch.endIfDone();
    },
  };
}

function batchOf(call: RpcCall, ports: BatchPorts<RpcCall>): Batch {
  if (call.context instanceof Batch) return call.context;
  const batch = new Batch(call, ports);
  call.context = batch;
  return batch;
}

const isScan = ({ method }: TikvCall): boolean => STORE_METHODS.get(method)?.load?.type === "scan";

/** Returns 0 if the call names no region. */
const regionOf = ({ request }: TikvCall): number =>
  "context" in request ? (request.context?.regionId ?? 0) : 0;

function emptyAnswer({
  cmd,
}: BatchCommandsRequest["requests"][number]): BatchCommandsResponse_Response {
  if (cmd?.case !== "empty") return NO_ANSWER;
  const value = BatchCommandsEmptyResponse.make({ testId: cmd.value.testId });
  return { cmd: { case: "empty", value } };
}
