/** The events of the request path, for its checkers. */
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { AdmittedWaiter } from "../../../engine/service/admission/entry.ts";
import { eventType, type EventType } from "../../kernel/run-state.ts";
import type { StoreMachine } from "../../kernel/world.ts";

/** A store's readiness check has succeeded for the first time since its start. */
export const STORE_READY: EventType<[machine: StoreMachine]> = eventType();

export interface Arrival {
  readonly machine: StoreMachine;
  readonly call: TikvCall;
  readonly waiter: AdmittedWaiter;
}

/** A request reaches a store's admission; and admission passes that same request to the store. */
export const REQUEST_ARRIVED: EventType<[arrival: Arrival]> = eventType();
export const REQUEST_ADMITTED: EventType<[arrival: Arrival]> = eventType();
