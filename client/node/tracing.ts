/**
 * What a client does for Node's tools: it publishes its operations on a tracing channel, and gives
 * its errors the stack of their caller.
 */
import { tracingChannel } from "node:diagnostics_channel";
import events from "node:events";
import type { BytesLike } from "../core/bytes.ts";
import { ClientError } from "../core/errors.ts";
import type { Observer } from "../core/ports.ts";
import { bodies } from "./bodies.ts";
import { relaySignal } from "./signal-relay.ts";

/** The message of the tracing channel `rutile`. All events of an operation get the same object. */
export interface TraceMessage {
  /** The method, such as `get` or `commit`. `scan` is one page, and `lock` a pessimistic lock. */
  readonly operation: string;
  /** The key of an operation on a single key. */
  readonly key: BytesLike | undefined;
  /** Set from `asyncStart` on, if the operation has succeeded. */
  readonly result?: unknown;
  /** Set from `error` on. */
  readonly error?: unknown;
}

const channel = tracingChannel<TraceMessage>("rutile");
const { start, end, asyncStart, asyncEnd, error: failure } = channel;
const isTraced = (): boolean =>
  start.hasSubscribers ||
  end.hasSubscribers ||
  asyncStart.hasSubscribers ||
  asyncEnd.hasSubscribers ||
  failure.hasSubscribers;

/** Errors that have the stack of the innermost operation's caller. */
const restacked = new WeakSet<Error>();

/** The frames of the client, a simulation and Node's event loop come before the caller's. */
const INTERNAL_FRAMES = 16;

function captureCaller(error: Error): void {
  const limit = Error.stackTraceLimit;
  // An assignment would throw with `--frozen-intrinsics`.
  if (limit > 0) Reflect.set(Error, "stackTraceLimit", limit + INTERNAL_FRAMES);
  Error.captureStackTrace(error);
  Reflect.set(Error, "stackTraceLimit", limit);
}

async function trace<T>(
  operation: string,
  key: BytesLike | undefined,
  run: () => Promise<T>,
): Promise<T> {
  try {
    if (!isTraced()) return await run();
    return await channel.tracePromise(run, { operation, key });
  } catch (error) {
    if (error instanceof ClientError && !restacked.has(error)) {
      restacked.add(error);
      captureCaller(error);
    }
    throw error;
  }
}

export const observer: Observer = {
  trace,
  isTraced,
  bodies,
  relaySignal,
  // Each watch has a listener of its own, which Node would report as a leak.
  useSignal(signal) {
    if (!(signal instanceof EventTarget)) return;
    try {
      events.setMaxListeners(Infinity, signal);
    } catch {
      // The `EventTarget` of an emulated DOM has no limit.
    }
  },
};
