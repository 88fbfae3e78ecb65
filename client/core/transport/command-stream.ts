/**
 * The calls to one store, over one `BatchCommands` stream where possible: the calls of a turn of
 * the event loop leave as one message. A call alone costs both sides an HTTP/2 stream with its
 * headers, several times the work of a point read. The rules are in `batch-commands.ts`.
 */
import { BatchCommandsRequest } from "../../../engine/protocol/gen/tikvpb.ts";
import type {
  BatchCommandsRequest_Request,
  BatchCommandsResponse,
} from "../../../engine/protocol/gen/tikvpb.ts";
import {
  replyOfBatchResponse,
  type TikvCall,
  type TikvReply,
} from "../../../engine/protocol/services.ts";
import * as status from "../../../engine/protocol/status.ts";
import type { Status } from "../../../engine/protocol/status.ts";
import type { Timers } from "../../../engine/service/ports.ts";
import type { ClientStream, StreamEvents } from "../../../engine/service/rpc.ts";
import { afterStreamFailure, commandOf } from "./batch-commands.ts";
import { CANCELLED, failed } from "./call-failures.ts";
import type { Answer, CallOptions } from "../ports.ts";
import { isStopping } from "../calls/error-texts.ts";

/** One message holds at most this many commands, as in TiKV's Go client. */
const MAX_COMMANDS = 128;
const MAX_CANCELLED = 4096;

const LATE: Status = { code: status.DEADLINE_EXCEEDED, message: "deadline exceeded" };
const ENDED: Status = { code: status.UNAVAILABLE, message: "the stream has ended" };

type Done = (answer: Answer<TikvReply>) => void;

export interface CommandPorts<Options extends CallOptions = CallOptions> {
  readonly timers: Timers;
  /** Runs after the replies of this turn have been handled, which lead to the next calls. */
  afterTurn(run: () => void): void;
  /** The stream's `send` throws if the message cannot be encoded. */
  open(events: StreamEvents<BatchCommandsResponse>): ClientStream<BatchCommandsRequest>;
  sendAlone(call: TikvCall, options: Options, done: Done): void;
}

interface Command<Options> {
  readonly call: TikvCall;
  readonly options: Options;
  readonly done: Done;
  readonly timer: unknown;
  /** Called when the deadline passes or the signal aborts. */
  readonly giveUp: () => void;
}

export class CommandStream<Options extends CallOptions = CallOptions> {
  readonly #ports: CommandPorts<Options>;
  /** The commands that await a reply, by request id. */
  readonly #waiting = new Map<number, Command<Options>>();
  #stream: ClientStream<BatchCommandsRequest> | undefined;
  #lastId = 0;
  #requests: BatchCommandsRequest_Request[] = [];
  #requestIds: number[] = [];
  #cancelledIds: number[] = [];
  #isFlushDue = false;

  constructor(ports: CommandPorts<Options>) {
    this.#ports = ports;
  }

  /** Calls `done` once. */
  call(call: TikvCall, options: Options, done: Done): void {
    if (options.signal?.aborted === true) return done(CANCELLED);
    const command = commandOf(call);
    if (command === undefined) return this.#ports.sendAlone(call, options, done);
    this.#lastId += 1;
    const id = this.#lastId;
    const giveUp = (): void => this.#giveUp(id);
    const timer = this.#ports.timers.set(options.timeoutMs, giveUp);
    options.signal?.addEventListener("abort", giveUp, { once: true });
    this.#waiting.set(id, { call, options, done, timer, giveUp });
    this.#requests.push(command);
    this.#requestIds.push(id);
    if (this.#requests.length >= MAX_COMMANDS) this.#flush();
    else this.#flushSoon();
  }

  close(): void {
    const stream = this.#stream;
    this.#requests = [];
    this.#requestIds = [];
    this.#end({ code: status.CANCELLED, message: "the client was closed" });
    stream?.cancel();
  }

  /** The store drops the command if it still waits there. */
  #giveUp(id: number): void {
    const { call, options } = this.#waiting.get(id) ?? {};
    this.#fail(id, LATE);
    // After a timeout the client may repeat a raw write. The first attempt keeps its order.
    if (call && options?.signal?.aborted !== true && isFenced(call)) return;
    if (this.#cancelledIds.push(id) >= MAX_CANCELLED) this.#flush();
    else this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#ports.afterTurn(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    const cancelledIds = this.#cancelledIds.splice(0);
    if (this.#requests.length === 0 && (cancelledIds.length === 0 || !this.#stream)) return;
    const message = BatchCommandsRequest.make({
      requests: this.#requests,
      requestIds: this.#requestIds,
      cancelledIds,
      reportsCancellations: true,
    });
    this.#requests = [];
    this.#requestIds = [];
    this.#stream ??= this.#open();
    try {
      this.#stream.send(message);
    } catch {
      // One command cannot be encoded. Each is retried alone, so that only that one fails.
      for (const id of message.requestIds) this.#answer(id, undefined);
    }
  }

  #open(): ClientStream<BatchCommandsRequest> {
    const stream: ClientStream<BatchCommandsRequest> = this.#ports.open({
      message: ({ responses, requestIds }) => {
        if (this.#stream !== stream) return;
        for (let i = 0; i < responses.length; i++)
          this.#answer(requestIds[i] ?? 0, replyOfBatchResponse(responses[i]!));
      },
      ended: (end) => {
        if (this.#stream !== stream) return;
        // A store that stops has answered every command that it has read.
        if (isStopping(end.message)) this.#end({ ...end, isUnsent: true });
        else this.#end(end.code === status.OK ? ENDED : end);
      },
    });
    return stream;
  }

  /** Without a reply the command was refused. Sent alone, it learns why. */
  #answer(id: number, reply: TikvReply | undefined): void {
    const command = this.#take(id);
    if (command === undefined) return;
    if (reply === undefined) this.#ports.sendAlone(command.call, command.options, command.done);
    else command.done({ ok: true, reply });
  }

  #fail(id: number, end: Status): void {
    const { code, message } = end;
    const command = this.#take(id);
    if (command === undefined) return;
    const { call, options, done } = command;
    const next = afterStreamFailure(call.method, code);
    if (next === "resend_alone") this.#ports.sendAlone(call, options, done);
    else if (next === "undetermined") done({ ok: false, reason: "lost", code, message });
    else done(failed(end, options.signal));
  }

  #take(id: number): Command<Options> | undefined {
    const command = this.#waiting.get(id);
    if (command === undefined) return undefined;
    this.#waiting.delete(id);
    this.#ports.timers.clear(command.timer);
    command.options.signal?.removeEventListener("abort", command.giveUp);
    return command;
  }

  /** Commands that have not left yet go out on the next stream. */
  #end(end: Status): void {
    this.#stream = undefined;
    const firstUnsent = this.#requestIds[0] ?? this.#lastId + 1;
    for (const id of this.#waiting.keys()) if (id < firstUnsent) this.#fail(id, end);
  }
}

const isFenced = ({ request }: TikvCall): boolean =>
  "context" in request && request.context?.fence !== undefined;
