/** The calls of one case to a store, alone or through `BatchCommands`. */
import { setTimeout as sleep } from "node:timers/promises";
import { Key } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { BatchCommandsRequest_Request } from "../../../engine/protocol/gen/tikvpb.ts";
import { type MethodRow, TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { STORE_METHODS } from "../../../engine/protocol/store-methods.ts";
import type { UnaryResult } from "../../../runtime/grpc/client.ts";
import type { Status } from "../../../runtime/grpc/status.ts";
import { CALL_OPTIONS, type Connection, type Route } from "./connection.ts";
import {
  messageFrom,
  type Received,
  withUnknownFields,
  writtenFrom,
  writtenReply,
} from "./messages.ts";
import { writtenResult } from "./query-results.ts";
import type {
  JsonObject,
  Setting,
  StoreCall,
  StoreOptions,
  StoreRequest,
  StoreStep,
} from "./steps.ts";
import type { Symbols } from "./symbols.ts";

interface Request {
  readonly context?: Context | undefined;
  readonly startVersion?: bigint;
}

interface Response {
  readonly regionError?: RegionError | undefined;
  readonly minCommitTs?: bigint;
}

type Command = NonNullable<BatchCommandsRequest_Request["cmd"]>;

const RETRY_PAUSE_MS = 20;
const MAX_ATTEMPTS = 1500;
/** The TTLs of the cases are multiples of this, and a case takes far less time. */
const TTL_STEP_SECONDS = 1000;

const { BatchCommands } = TIKV_SERVICE.methods;

export const writtenStatus = ({ code, message }: Status): JsonObject => ({ status: code, message });

export class StoreCalls {
  readonly #connection: Connection;
  readonly #setting: Setting;
  readonly #symbols: Symbols;
  readonly #hasRawBounds: boolean;
  readonly #routes = new Map<string, Route>();

  constructor(connection: Connection, setting: Setting, symbols: Symbols, hasRawBounds: boolean) {
    this.#connection = connection;
    this.#setting = setting;
    this.#symbols = symbols;
    this.#hasRawBounds = hasRawBounds;
  }

  /** A key in the form of the regions' bounds. */
  boundOf(written: string): Key {
    const key = Key(this.#symbols.bytesOf(written));
    return this.#hasRawBounds ? key : encodeKey(key);
  }

  async routeOf(at: string = "@"): Promise<Route> {
    const route = this.#routes.get(at) ?? (await this.#connection.routeOf(this.boundOf(at)));
    this.#routes.set(at, route);
    return route;
  }

  /** Repeats the call while the store asks for that, as clients do. */
  async send(step: StoreStep): Promise<JsonObject> {
    for (let attempt = 1; ; attempt++) {
      const request = await this.#requestOf(step);
      const result = await this.#sendOnce(step, request);
      if (!result.ok) return writtenStatus(result);
      const { regionError, minCommitTs = 0n } = result.response.message;
      if (step.method === "KvPrewrite")
        this.#symbols.noteCalculated(request.startVersion!, minCommitTs);
      const reply = this.#written(step, result.response);
      const needsRoute = step.awaitsRegion
        ? regionError !== undefined
        : isRouteError(regionError) && !step.keepsRoute;
      const isEarly = isBrief(regionError) || (step.until !== undefined && !(step.until in reply));
      if (!(needsRoute || isEarly) || attempt === MAX_ATTEMPTS) return reply;
      if (needsRoute) this.#routes.clear();
      await sleep(RETRY_PAUSE_MS);
    }
  }

  async sendBatch(calls: readonly StoreCall[]): Promise<JsonObject> {
    const commands: Command[] = [{ case: "empty", value: { testId: 7, delayTime: 0 } }];
    for (const call of calls) commands.push(commandOf(call, await this.#requestOf(call))!);
    const result = await this.#exchange(commands);
    if (!result.ok) return writtenStatus(result);
    const codec = BatchCommands.response;
    const responses = result.response.map((cmd) => ({ cmd }));
    return writtenFrom(codec, codec.make({ responses } as never), this.#symbols);
  }

  async #requestOf(call: StoreCall & StoreOptions): Promise<Request> {
    const { region, leader } = await this.routeOf(call.at);
    const { context: given, ...fields } = call.request as StoreRequest<"KvGet">;
    const written = {
      regionId: region.id,
      apiVersion: this.#setting.apiVersion,
      ...given,
      regionEpoch: { ...region.regionEpoch, ...given?.regionEpoch },
      peer: { id: leader.id, storeId: leader.storeId, ...given?.peer },
      ...(call.without && { [call.without]: undefined }),
    };
    const context = messageFrom(Context, written, this.#symbols);
    return { ...messageFrom(rowOf(call).request, fields, this.#symbols), context };
  }

  async #sendOnce(call: StoreCall, request: Request): Promise<UnaryResult<Received<Response>>> {
    const command = this.#setting.isBatched ? commandOf(call, request) : undefined;
    if (command === undefined)
      return this.#connection.store.unary(withUnknownFields(rowOf(call)), request, CALL_OPTIONS);
    const result = await this.#exchange([command]);
    if (!result.ok) return result;
    const [answer] = result.response;
    if (answer?.case !== command.case) throw new Error(`${call.method} got no answer of its kind`);
    return { ok: true, response: { message: answer.value, unknownFields: [] } };
  }

  /** Sends one message on a new stream, and gives the answers in the order of the commands. */
  #exchange(
    commands: readonly Command[],
  ): Promise<UnaryResult<({ case: string; value: object } | undefined)[]>> {
    const requestIds = commands.map((_, i) => i + 1);
    return new Promise((resolve) => {
      const answers = new Map<number, { case: string; value: object } | undefined>();
      const stream = this.#connection.store.stream(
        BatchCommands,
        {
          message(batch) {
            for (const [i, id] of batch.requestIds.entries())
              answers.set(id, batch.responses[i]!.cmd);
            if (answers.size < commands.length) return;
            resolve({ ok: true, response: requestIds.map((id) => answers.get(id)) });
            stream.halfClose();
          },
          ended: (status) => resolve({ ok: false, ...status }),
        },
        CALL_OPTIONS,
      );
      stream.send(
        BatchCommands.request.make({ requests: commands.map((cmd) => ({ cmd })), requestIds }),
      );
    });
  }

  #written(step: StoreStep, received: Received<Response>): JsonObject {
    const reply = writtenReply(rowOf(step).response, received, this.#symbols);
    if (step.method === "Coprocessor")
      return { ...reply, data: writtenResult(step, received.message as never, this.#symbols) };
    const { ttl } = reply;
    if (step.method !== "RawGetKeyTTL" || typeof ttl !== "number") return reply;
    return { ...reply, ttl: Math.round(ttl / TTL_STEP_SECONDS) * TTL_STEP_SECONDS };
  }
}

const rowOf = ({ method }: StoreCall): MethodRow<Request, Response> =>
  TIKV_SERVICE.methods[method] as unknown as MethodRow<Request, Response>;

function commandOf({ method }: StoreCall, request: Request): Command | undefined {
  const command = STORE_METHODS.get(method)?.command;
  return command && ({ case: command, value: request } as Command);
}

const isRouteError = (error: RegionError | undefined): boolean =>
  (error?.epochNotMatch ?? error?.notLeader ?? error?.regionNotFound ?? error?.staleCommand) !==
  undefined;

const isBrief = (error: RegionError | undefined): boolean =>
  (error?.readIndexNotReady ?? error?.maxTimestampNotSynced) !== undefined;
