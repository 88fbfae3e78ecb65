/** Checks every gRPC message before its handler sees it, and ends streams whose rights are gone. */
import { METHOD_CLASSES } from "../access/methods.ts";
import { hasShrunk, type Rights } from "../access/rights.ts";
import { refusalReply, statusOf, type Verdict } from "../access/verdict.ts";
import {
  type BatchCommandsRequest,
  type BatchCommandsRequest_Request,
  BatchCommandsResponse,
  type BatchCommandsResponse_Response,
} from "../protocol/gen/tikvpb.ts";
import {
  batchCommandOf,
  batchResponseOf,
  callOfBatchCommand,
  TIKV_SERVICE,
  type TikvCall,
} from "../protocol/services.ts";
import * as status from "../protocol/status.ts";
import { MAX_COMMANDS } from "./batch-commands.ts";
import type { Timers } from "./ports.ts";
import type { Handler, RpcCall } from "./rpc.ts";

const BATCH_PATH = TIKV_SERVICE.methods.BatchCommands.path;
const SCAN_PATH = TIKV_SERVICE.methods.RawScan.path;
const TIKV_PREFIX = `/${TIKV_SERVICE.name}/`;
const RECHECK_MS = 250;
const TOO_MANY = `a message has at most ${MAX_COMMANDS} commands`;
export const RIGHTS_CHANGED = "the caller's rights have changed: open the stream again";

export interface AccessPorts<Call> {
  readonly timers: Timers;
  /** False in audit mode. */
  readonly enforces: boolean;
  /** Returns the caller's rights under the node's current policy. */
  rightsOf(call: Call): Rights;
  /** Runs `authorize` and records its verdict. */
  decide(call: Call, rights: Rights, path: string, request: unknown): Verdict;
}

export class CallChecks<Call extends RpcCall> {
  readonly #ports: AccessPorts<Call>;
  /** Streams that send without being asked again, with the rights of their last check. */
  readonly #streams = new Map<Call, Rights>();
  #timer: unknown;

  constructor(ports: AccessPorts<Call>) {
    this.#ports = ports;
  }

  before(handler: Handler<Call>): Handler<Call> {
    return {
      message: (call, message) => {
        const rights = this.#ports.rightsOf(call);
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

  /** The status that refuses a unary call, if it is not allowed. */
  denial(call: Call, request: unknown): status.Status | undefined {
    const verdict = this.#ports.decide(call, this.#ports.rightsOf(call), call.method.path, request);
    return verdict.type === "allowed" ? undefined : statusOf(verdict);
  }

  close(): void {
    if (this.#timer !== undefined) this.#ports.timers.clear(this.#timer);
  }

  #onMessage(handler: Handler<Call>, call: Call, rights: Rights, message: unknown): void {
    const { path, serverStreaming } = call.method;
    const verdict = this.#ports.decide(call, rights, path, message);
    if (verdict.type === "allowed") {
      if (serverStreaming) this.#track(call, rights);
      if (!call.ended) handler.message(call, verdict.request);
      return;
    }
    const isIgnored = path === SCAN_PATH && call.traits?.ignoresScanErrors === true;
    const reply =
      path.startsWith(TIKV_PREFIX) && !isIgnored
        ? refusalReply(path.slice(TIKV_PREFIX.length) as TikvCall["method"], verdict)
        : undefined;
    const { code, message: text } = statusOf(verdict);
    if (reply === undefined) call.abort(code, text);
    else call.reply(reply.response);
  }

  /** Answers the refused commands of a batch, and returns the others. */
  #allowedOf(call: Call, rights: Rights, batch: BatchCommandsRequest): BatchCommandsRequest {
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
      const verdict = this.#ports.decide(call, rights, TIKV_SERVICE.methods[method].path, request);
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

  #track(call: Call, rights: Rights): void {
    const needed = METHOD_CLASSES.get(call.method.path);
    if (!this.#ports.enforces || rights.kind === "node") return;
    if (needed === "anyone" || needed === "user") return;
    if (this.#streams.has(call)) this.#recheck(call);
    else this.#streams.set(call, rights);
    this.#recheckLater();
  }

  #recheckLater(): void {
    this.#timer ??= this.#ports.timers.set(RECHECK_MS, () => {
      this.#timer = undefined;
      for (const call of this.#streams.keys()) this.#recheck(call);
      if (this.#streams.size > 0) this.#recheckLater();
    });
  }

  /** The status is one that clients retry: the new stream is then checked, and may be allowed. */
  #recheck(call: Call): void {
    const before = this.#streams.get(call)!;
    const rights = this.#ports.rightsOf(call);
    if (rights !== before && hasShrunk(before, rights))
      call.abort(status.UNAVAILABLE, RIGHTS_CHANGED);
    if (call.ended) this.#streams.delete(call);
    else this.#streams.set(call, rights);
  }
}
