/** Takes a client's `BatchCommands` stream apart, and passes its calls on in another one. */
import { BatchCommandsRequest, BatchCommandsResponse } from "../../engine/protocol/gen/tikvpb.ts";
import type { BatchCommandsRequest_Request } from "../../engine/protocol/gen/tikvpb.ts";
import { batchResponseOf, callOfBatchCommand } from "../../engine/protocol/services.ts";
import { TIKV_SERVICE, type TikvReply } from "../../engine/protocol/services.ts";
import type { ClientStream, GrpcClient } from "../../runtime/grpc/client.ts";
import type { ServerCall } from "../../runtime/grpc/server-call.ts";
import { OK, UNAVAILABLE } from "../../runtime/grpc/status.ts";
import { type Exchange, LOST, type Outcome } from "./exchange.ts";

/** A stream fails beyond these, and its client repeats its calls. */
const MAX_CALLS = 65_536;
const MAX_UNSENT_BYTES = 64 << 20;
/** Before a fault breaks the stream, the other calls that the store has may take so long. */
const FINISH_MS = 200;

type Pass = (part: Pick<Exchange, "call" | "isBatched" | "forward">) => Promise<Outcome>;

export class BatchStream {
  readonly #client: ServerCall;
  readonly #store: ClientStream<BatchCommandsRequest>;
  readonly #pass: Pass;
  /** By id, the calls that the client waits for, and those that the store has. */
  readonly #open = new Set<number>();
  readonly #forwarded = new Map<number, (outcome: Outcome) => void>();
  #failure: Extract<Outcome, { ok: false }> | undefined;
  #isHalfClosed = false;

  constructor(client: ServerCall, store: GrpcClient, pass: Pass) {
    this.#client = client;
    this.#pass = pass;
    this.#store = store.stream(TIKV_SERVICE.methods.BatchCommands, {
      message: (message) => this.#onResponses(message),
      ended: ({ code, message }) => {
        for (const resolve of this.#forwarded.values()) resolve(LOST);
        this.#forwarded.clear();
        // The answers of this turn are sent first.
        setImmediate(() =>
          client.end(code === OK && this.#open.size > 0 ? UNAVAILABLE : code, message),
        );
      },
    });
  }

  receive({
    requests,
    requestIds,
    cancelledIds,
    reportsCancellations,
  }: BatchCommandsRequest): void {
    const unsent = (this.#store.unsentBytes ?? 0) + this.#client.connection.outbox.unsentBytes;
    if (this.#open.size > MAX_CALLS || unsent > MAX_UNSENT_BYTES)
      return this.#client.abort(UNAVAILABLE, "too many calls wait in the relay of rutile chaos");
    for (const [i, command] of requests.entries())
      void this.#relay(command, requestIds[i] ?? 0, reportsCancellations);
    if (cancelledIds.length === 0) return;
    for (const id of cancelledIds) {
      this.#open.delete(id);
      this.#settle(id, LOST);
    }
    this.#store.send(BatchCommandsRequest.make({ cancelledIds }));
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#endIfDone();
  }

  cancel(): void {
    this.#store.cancel();
  }

  async #relay(
    command: BatchCommandsRequest_Request,
    id: number,
    reportsCancellations: boolean,
  ): Promise<void> {
    if (this.#failure !== undefined) return;
    const message = BatchCommandsRequest.make({
      requests: [command],
      requestIds: [id],
      reportsCancellations,
    });
    const call = callOfBatchCommand(command);
    if (call === undefined) return this.#store.send(message);
    this.#open.add(id);
    const forward = (): Promise<Outcome> =>
      new Promise((resolve) => {
        if (this.#client.ended || this.#failure || !this.#open.has(id)) return resolve(LOST);
        this.#forwarded.set(id, resolve);
        return this.#store.send(message);
      });
    const outcome = await this.#pass({ call, isBatched: true, forward });
    if (this.#open.delete(id)) {
      if (outcome.ok) {
        const reply = { method: call.method, response: outcome.response } as TikvReply;
        this.#client.send(
          BatchCommandsResponse.make({ responses: [batchResponseOf(reply)], requestIds: [id] }),
        );
      } else if (this.#failure === undefined) {
        this.#failure = outcome;
        setTimeout(() => this.#client.abort(outcome.code, outcome.message), FINISH_MS);
      }
    }
    this.#endIfDone();
  }

  #onResponses(message: BatchCommandsResponse): void {
    const { responses, requestIds, healthFeedback } = message;
    for (const [i, response] of responses.entries()) {
      const id = requestIds[i] ?? 0;
      if (
        response.cmd !== undefined &&
        this.#settle(id, { ok: true, response: response.cmd.value })
      )
        continue;
      // The store's answer to an unknown or cancelled command.
      this.#open.delete(id);
      this.#settle(id, LOST);
      this.#client.send({ ...message, responses: [response], requestIds: [id] });
    }
    if (healthFeedback !== undefined)
      this.#client.send({ ...message, responses: [], requestIds: [] });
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
