/** Takes a client's `BatchCommands` stream apart, and passes its calls on in another one. */
import * as pb from "../../engine/protocol/gen/tikvpb.ts";
import { batchResponseOf, callOfBatchCommand } from "../../engine/protocol/services.ts";
import { TIKV_SERVICE, type TikvReply } from "../../engine/protocol/services.ts";
import type { ClientStream, GrpcClient } from "../../runtime/grpc/client.ts";
import type { ServerCall } from "../../runtime/grpc/server-call.ts";
import { OK, UNAVAILABLE } from "../../runtime/grpc/status.ts";
import { type Failure, LOST, type Outcome, type Pass, SEND_ALONE, timeoutOf } from "./exchange.ts";

/** A stream fails beyond these, and its client repeats its calls. */
const MAX_CALLS = 65_536;
const MAX_UNSENT_BYTES = 64 << 20;
/** Before a fault breaks the stream, the other calls that the store has may take so long. */
const FINISH_MS = 200;

export class BatchStream {
  readonly #client: ServerCall;
  readonly #store: ClientStream<pb.BatchCommandsRequest>;
  readonly #pass: Pass;
  /** By id, the calls that the client waits for, and those that the store has. */
  readonly #open = new Set<number>();
  readonly #forwarded = new Map<number, (outcome: Outcome) => void>();
  #failure: Failure | undefined;
  #isHalfClosed = false;
  #hasStoreEnded = false;

  constructor(client: ServerCall, store: GrpcClient, pass: Pass) {
    this.#client = client;
    this.#pass = pass;
    this.#store = store.stream(TIKV_SERVICE.methods.BatchCommands, {
      message: (message) => this.#onResponses(message),
      ended: ({ code, message }) => {
        this.#hasStoreEnded = true;
        for (const resolve of this.#forwarded.values()) resolve(LOST);
        this.#forwarded.clear();
        const status = code === OK && this.#open.size > 0 ? UNAVAILABLE : code;
        // The answers of this turn are sent first.
        setImmediate(() => client.end(status, message));
      },
    });
  }

  receive(message: pb.BatchCommandsRequest): void {
    const { requests, requestIds, cancelledIds } = message;
    const unsent = (this.#store.unsentBytes ?? 0) + this.#client.connection.outbox.unsentBytes;
    if (this.#open.size > MAX_CALLS || unsent > MAX_UNSENT_BYTES)
      return this.#client.abort(UNAVAILABLE, "too many calls wait in the relay of rutile chaos");
    for (const [i, command] of requests.entries()) {
      const ids = [requestIds[i] ?? 0];
      void this.#relay({ ...message, requests: [command], requestIds: ids, cancelledIds: [] });
    }
    if (cancelledIds.length === 0) return;
    for (const id of cancelledIds) this.#drop(id);
    this.#store.send(pb.BatchCommandsRequest.make({ cancelledIds }));
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#endIfDone();
  }

  cancel(): void {
    this.#store.cancel();
  }

  /** `message` has one command. */
  async #relay(message: pb.BatchCommandsRequest): Promise<void> {
    const { requests, requestIds } = message;
    const id = requestIds[0]!;
    const call = callOfBatchCommand(requests[0]!);
    if (call === undefined) return this.#store.send(message);
    this.#open.add(id);
    const isOpen = (): boolean => !this.#client.ended && this.#open.has(id);
    const forward = (): Promise<Outcome> =>
      new Promise((resolve) => {
        if (!isOpen() || this.#hasStoreEnded || this.#failure !== undefined) return resolve(LOST);
        this.#forwarded.set(id, resolve);
        return this.#store.send(message);
      });
    const outcome = await this.#pass(
      { call, isBatched: true, timeoutMs: timeoutOf(call), isOpen, forward },
      this.#client.headers,
    );
    const wasOpen = this.#open.delete(id);
    if (wasOpen && outcome.ok) {
      const reply = { method: call.method, response: outcome.response } as TikvReply;
      const responses = [batchResponseOf(reply)];
      this.#client.send(pb.BatchCommandsResponse.make({ responses, requestIds }));
    } else if (wasOpen && outcome === SEND_ALONE) {
      const responses = [pb.BatchCommandsResponse_Response.make()];
      this.#client.send(pb.BatchCommandsResponse.make({ responses, requestIds }));
    } else if (wasOpen && !outcome.ok && this.#failure === undefined) {
      this.#failure = outcome;
      setTimeout(() => this.#client.abort(outcome.code, outcome.message), FINISH_MS);
    }
    return this.#endIfDone();
  }

  #onResponses(message: pb.BatchCommandsResponse): void {
    const { responses, requestIds, healthFeedback } = message;
    for (const [i, { cmd }] of responses.entries()) {
      const id = requestIds[i] ?? 0;
      if (cmd !== undefined && this.#settle(id, { ok: true, response: cmd.value })) continue;
      // The store's answer to an unknown or cancelled command.
      this.#drop(id);
      this.#client.send({ ...message, responses: [{ cmd }], requestIds: [id] });
    }
    if (healthFeedback) this.#client.send({ ...message, responses: [], requestIds: [] });
  }

  #drop(id: number): void {
    this.#open.delete(id);
    this.#settle(id, LOST);
  }

  #settle(id: number, outcome: Outcome): boolean {
    this.#forwarded.get(id)?.(outcome);
    return this.#forwarded.delete(id);
  }

  #endIfDone(): void {
    const failure = this.#failure;
    if (failure === undefined) {
      if (this.#isHalfClosed && this.#open.size === 0) this.#store.halfClose();
    } else if (this.#forwarded.size === 0)
      setImmediate(() => this.#client.abort(failure.code, failure.message));
  }
}
