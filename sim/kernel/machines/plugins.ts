/**
 * Runs coprocessor plugins on a simulated store. Virtual time passes only at storage operations.
 */
import type { Ticket } from "../../../engine/base/ids.ts";
import { DEFAULT_TIME_LIMIT_MS } from "../../../server/plugins/core/limits.ts";
import { pluginFailure, runPlugin, timeLimitExceeded } from "../../../server/plugins/core/run.ts";
import type { StoragePort } from "../../../server/plugins/core/storage.ts";
import type { LoadedPlugin } from "../../../client/core/raw/plugin-types.ts";
import type {
  RawCoprocessorRequest,
  RawCoprocessorResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { type MethodRow, TIKV_SERVICE, type TikvReply } from "../../../engine/protocol/services.ts";
import { schedule } from "../event-queue.ts";
import type { StoreMachine, World } from "../world.ts";
import { giveStore } from "../inbox.ts";
import { answer } from "./process.ts";
import { emit } from "../run-state.ts";
import { PLUGIN_CALLED_STORE } from "../events.ts";
import { serviceOf } from "../request-path.ts";
import { regionErrorReply } from "../../../engine/region/errors.ts";

/** The delay from a worker to its store. */
const HOP_US = 200;

export type Plugins = ReadonlyMap<string, LoadedPlugin>;

export function installPlugins(machine: StoreMachine, loaded: Plugins): void {
  if (loaded.size === 0) return;
  machine.config = { ...machine.config, plugins: [...loaded.keys()] };
  machine.plugins = { loaded, waiting: new Map() };
}

export function startPlugin(
  world: World,
  machine: StoreMachine,
  ticket: Ticket,
  request: RawCoprocessorRequest,
): void {
  const { incarnation } = machine;
  const { loaded, waiting } = machine.plugins!;
  let hasEnded = false;
  const after = (delayUs: number, action: () => void): void => {
    const run = (): void => {
      if (!hasEnded && machine.incarnation === incarnation) action();
    };
    schedule(world.queue, world.timeUs + delayUs, { type: "action", name: "plugin", run });
  };
  const end = (response: RawCoprocessorResponse): void => {
    hasEnded = true;
    answer(world, machine, ticket, {
      type: "reply",
      reply: { method: "RawCoprocessor", response },
    });
  };
  const storage: StoragePort = (call) =>
    new Promise((resolve) => {
      after(HOP_US, () => {
        const own = machine.nextTicket++ as Ticket;
        waiting.set(own, (reply) => {
          waiting.delete(own);
          world.needsDrain = true;
          if (machine.incarnation === incarnation) resolve(copyOf(reply));
        });
        emit(world, PLUGIN_CALLED_STORE, call);
        const refusal = serviceOf(world).path?.refusal(machine, "plugin", request.context);
        if (refusal !== undefined) waiting.get(own)!(regionErrorReply(call.method, refusal));
        else giveStore(world, machine, { type: "request", ticket: own, call });
      });
    });
  const late = pluginFailure(request, timeLimitExceeded(DEFAULT_TIME_LIMIT_MS));
  after(DEFAULT_TIME_LIMIT_MS * 1000, () => end(late));
  world.needsDrain = true;
  void runPlugin(loaded.get(request.coprName)!, request, storage).then((response) =>
    after(HOP_US, () => end(response)),
  );
}

/** A plugin may change the bytes that it is given. */
function copyOf({ method, response }: TikvReply): TikvReply["response"] {
  const { response: codec }: MethodRow<unknown, unknown> = TIKV_SERVICE.methods[method];
  const decoded = codec.decode(codec.encode(response));
  return decoded.ok ? (decoded.value as TikvReply["response"]) : response;
}
