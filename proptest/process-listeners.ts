/**
 * The listeners that simulated code adds to the real process. A service's handler for errors or
 * signals often logs and exits with status 0, which would hide the failure of a test. They stay
 * during their run, so that a test can call them with `process.emit`.
 */
import type { EventEmitter } from "node:events";
import { inside } from "./context.ts";
import { isEndingSignal, runExitListener } from "./real-process.ts";

type Listener = (...args: unknown[]) => void;

interface Added {
  readonly simulation: object;
  readonly event: string;
  readonly listener: Listener;
}

const EVENTS = [
  "exit",
  "beforeExit",
  "uncaughtException",
  "uncaughtExceptionMonitor",
  "unhandledRejection",
];
const emitter: EventEmitter = process;

const running = new Set<object>();
const added = new Set<Added>();

function noteListener(event: string, listener: Listener): void {
  const simulation = inside.getStore()?.simulation;
  if (simulation === undefined || !running.has(simulation)) return;
  if (EVENTS.includes(event) || isEndingSignal(event)) added.add({ simulation, event, listener });
}

/** Call this when a simulation begins. It returns what removes its listeners at its end. */
export function watchListeners(simulation: object): () => void {
  if (running.size === 0) emitter.on("newListener", noteListener);
  running.add(simulation);
  return () => {
    running.delete(simulation);
    if (running.size === 0) emitter.off("newListener", noteListener);
    removeListeners((one) => one.simulation === simulation);
  };
}

/** Returns whether there were any. Those for `exit` are replaced: loggers flush in them. */
export function removeListeners(isChosen: (one: Added) => boolean): boolean {
  const chosen = [...added].filter(isChosen);
  for (const one of chosen) {
    const { event, listener } = one;
    added.delete(one);
    if (!emitter.listeners(event).includes(listener)) continue;
    emitter.off(event, listener);
    if (event !== "exit") continue;
    const replacement: Listener = (...args) => runExitListener(() => listener.apply(process, args));
    // With this field, `off` still finds it.
    inside.exit(() => emitter.on(event, Object.assign(replacement, { listener })));
  }
  return chosen.length > 0;
}
