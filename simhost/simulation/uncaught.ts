/**
 * Keeps the uncaught errors of simulated code from Node's handlers, which would end the test's
 * process without a seed. A listener would not do: the test runner's listeners would run as well.
 */
import timers from "node:timers";
import { runInThisContext } from "node:vm";
import { inside } from "./context.ts";
import { ProcessEnded } from "./real-process.ts";

type Emit = (event: string | symbol, ...args: unknown[]) => boolean;

/** Jest gives tests a copy of `process`, on which Node emits nothing. */
const realProcess = runInThisContext("process") as { emit: Emit };

/** Node would warn if one of these promises got a handler later. */
const reported = new WeakSet<object>();
let isTrapped = false;

/** The trap stays, because other libraries wrap `process.emit` too and may have kept it. */
export function trapUncaughtErrors(): void {
  if (isTrapped) return;
  isTrapped = true;
  const { emit } = realProcess;
  realProcess.emit = function (event, ...args) {
    if (event === "rejectionHandled" && reported.has(args[0] as object)) return true;
    const isUncaught = event === "unhandledRejection" || event === "uncaughtException";
    const isExit = args[0] instanceof ProcessEnded;
    if (!isUncaught || (!isExit && inside.getStore()?.uncaught(args[0]) !== true))
      return emit.call(this, event, ...args);
    if (event === "unhandledRejection") reported.add(args[1] as object);
    else allowNextImmediate();
    return true;
  };
}

/**
 * After a handled exception, Node calls `timers.setImmediate` in the context of the code that
 * threw. If the guard refused that call, the process would end.
 */
function allowNextImmediate(): void {
  const trapped = timers.setImmediate;
  Reflect.set(timers, "setImmediate", (callback: () => void): NodeJS.Immediate => {
    timers.setImmediate = trapped;
    return inside.exit(() => trapped(callback));
  });
}
