/** The events of the request path, for its checkers. */
import { eventType, type EventType } from "../../kernel/run-state.ts";
import type { StoreMachine } from "../../kernel/world.ts";

/** A store's readiness check has succeeded for the first time since its start. */
export const STORE_READY: EventType<[machine: StoreMachine]> = eventType();
