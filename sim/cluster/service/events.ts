/** The events of the request path, for its checkers. */
import { eventType, type EventType } from "../../kernel/run-state.ts";
import type { ServedStream } from "../../kernel/request-path.ts";
import type { StoreMachine } from "../../kernel/world.ts";

/** A store's readiness check has succeeded for the first time since its start. */
export const STORE_READY: EventType<[machine: StoreMachine]> = eventType();

/** A user's request on a stream has passed the permission check. */
export const STREAM_ALLOWED: EventType<[stream: ServedStream, path: string, request: unknown]> =
  eventType();
