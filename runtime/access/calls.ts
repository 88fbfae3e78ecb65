/** Checks every gRPC message before its handler sees it, and ends streams whose rights are gone. */
import { authorize } from "../../engine/access/authorize.ts";
import { METHOD_CLASSES } from "../../engine/access/methods.ts";
import { hasShrunk, type Rights } from "../../engine/access/rights.ts";
import { refusalReply, statusOf, type Verdict } from "../../engine/access/verdict.ts";
import {
  type BatchCommandsRequest,
  type BatchCommandsRequest_Request,
  BatchCommandsResponse,
  type BatchCommandsResponse_Response,
} from "../../engine/protocol/gen/tikvpb.ts";
import {
  batchCommandOf,
  batchResponseOf,
  callOfBatchCommand,
  TIKV_SERVICE,
  type TikvCall,
} from "../../engine/protocol/services.ts";
import type { Handler, ServerCall } from "../grpc/server-call.ts";
import * as status from "../grpc/status.ts";
import { MAX_COMMANDS } from "../service/batch-commands.ts";
import { methodName } from "../service/handler.ts";
import type { Callers } from "./callers.ts";
import { CALLERS_HEADER } from "./forwarded.ts";

const BATCH_PATH = TIKV_SERVICE.methods.BatchCommands.path;
const TIKV_PREFIX = `/${TIKV_SERVICE.name}/`;
const RECHECK_MS = 250;
const TOO_MANY = `a message has at most ${MAX_COMMANDS} commands`;
const CHANGED = "the caller's rights have changed: open the stream again";

export class CallChecks {
  readonly #callers: Callers;
  /** Streams that send without being asked again, with the rights of their last check. */
  readonly #streams = new Map<ServerCall, Rights>();
  readonly #timer = setInterval(() => {
    for (const call of this.#streams.keys()) this.#recheck(call);
  }, RECHECK_MS).unref();

  constructor(callers: Callers) {
    this.#callers = callers;
  }

  before(handler: Handler): Handler {
    return {
      message: (call, message) => {
        const rights = this.#callers.of(call.connection.client, call.headers[CALLERS_HEADER]);
        if (call.method.path !== BATCH_PATH) return this.#onMessage(handler, call, rights, message);
        const batch = message as BatchCommandsRequest;
        if (batch.requests.length > MAX_COMMANDS)
          return call.abort(status.RESOURCE_EXHAUSTED, TOO_MANY);
        return handler.message(call, this.#allowedOf(call, rights, batch));
      },
      halfClosed: (call) => handler.halfClosed?.(call),
      draining: (call) => handler.draining?.(call),
      cancelled: (call) => handler.cancelled?.(call),
    };
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #onMessage(handler: Handler, call: ServerCall, rights: Rights, message: unknown): void {
    const { path, serverStreaming } = call.method;
    const verdict = this.#decide(call, rights, path, message);
    if (verdict.type === "allowed") {
      if (serverStreaming) this.#track(call, rights);
      if (!call.ended) handler.message(call, verdict.request);
      return;
    }
    const reply = path.startsWith(TIKV_PREFIX)
      ? refusalReply(methodName(path) as TikvCall["method"], verdict)
      : undefined;
    const { code, message: text } = statusOf(verdict);
    if (reply === undefined) call.abort(code, text);
    else call.reply(reply.response);
  }

  /** Answers the refused commands of a batch, and returns the others. */
  #allowedOf(call: ServerCall, rights: Rights, batch: BatchCommandsRequest): BatchCommandsRequest {
    const requests: BatchCommandsRequest_Request[] = [];
    const responses: BatchCommandsResponse_Response[] = [];
    const requestIds: number[] = [];
    const refusedIds: number[] = [];
    for (const [i, command] of batch.requests.entries()) {
      const id = batch.requestIds[i] ?? 0;
      const asked = callOfBatchCommand(command);
      if (asked === undefined) {
        requests.push(command);
        requestIds.push(id);
        continue;
      }
      const { method, request } = asked;
      const verdict = this.#decide(call, rights, TIKV_SERVICE.methods[method].path, request);
      if (verdict.type === "allowed") {
        const limited = { method, request: verdict.request } as TikvCall;
        requests.push(verdict.request === request ? command : batchCommandOf(limited)!);
        requestIds.push(id);
      } else {
        const reply = refusalReply(method, verdict);
        responses.push(reply === undefined ? { cmd: undefined } : batchResponseOf(reply));
        refusedIds.push(id);
      }
    }
    if (responses.length > 0)
      call.send(BatchCommandsResponse.make({ responses, requestIds: refusedIds }));
    return { ...batch, requests, requestIds };
  }

  #decide(call: ServerCall, rights: Rights, path: string, request: unknown): Verdict {
    const callers = this.#callers;
    const { client } = call.connection;
    const verdict = authorize(rights, path, request);
    if (verdict.type !== "allowed" && callers.refuses(verdict, path, client)) return verdict;
    if (rights.kind !== "node" && isChange(path)) {
      const event = { user: rights.name, call: path, remote: client?.remote };
      callers.audit.writeLimited("info", "change", event);
    }
    return callers.enforces ? verdict : { type: "allowed", request };
  }

  #track(call: ServerCall, rights: Rights): void {
    const needed = METHOD_CLASSES.get(call.method.path);
    if (!this.#callers.enforces || rights.kind === "node") return;
    if (needed === "anyone" || needed === "user") return;
    if (this.#streams.has(call)) this.#recheck(call);
    else this.#streams.set(call, rights);
  }

  /** The status is one that clients retry: the new stream is then checked, and may be allowed. */
  #recheck(call: ServerCall): void {
    const before = this.#streams.get(call)!;
    const rights = this.#callers.named(before.name);
    if (rights !== before && hasShrunk(before, rights)) call.abort(status.UNAVAILABLE, CHANGED);
    if (call.ended) this.#streams.delete(call);
    else this.#streams.set(call, rights);
  }
}

function isChange(path: string): boolean {
  const needed = METHOD_CLASSES.get(path);
  return needed === "change" || (needed === "gc" && !methodName(path).startsWith("Get"));
}
