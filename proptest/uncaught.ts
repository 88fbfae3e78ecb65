/**
 * Keeps the uncaught errors of simulated code from Node's handlers, which would end the test's
 * process without a seed. A listener would not do: the test runner's listeners would run as well.
 * The same trap keeps real signals and errors from the listeners of simulated code.
 */
import timers from "node:timers";
import { runInThisContext } from "node:vm";
import { inside } from "./context.ts";
import { removeListeners } from "./process-listeners.ts";
import { exitSimulated, isEndingSignal, ProcessEnded, takeExitCode } from "./real-process.ts";

type Emit = (event: string | symbol, ...args: unknown[]) => boolean;

/** Jest gives tests a copy of `process`, on which Node emits nothing. */
const realProcess = runInThisContext("process") as { emit: Emit; _exiting: boolean };

/** Node would warn if one of these promises got a handler later. */
const reported = new WeakSet<object>();
let isTrapped = false;

/** The trap stays, because other libraries wrap `process.emit` too and may have kept it. */
export function trapUncaughtErrors(): void {
  if (isTrapped) return;
  isTrapped = true;
  const { emit } = realProcess;
  let isFatal = false;
  realProcess.emit = function (event, ...args) {
    const passOn = (): boolean => emit.call(this, event, ...args);
    if (event === "rejectionHandled" && reported.has(args[0] as object)) return true;
    const here = inside.getStore();
    if (event === "exit" && here !== undefined && realProcess._exiting && !isFatal) {
      // A module has kept Node's own `exit` from before the traps were installed.
      realProcess._exiting = false;
      takeExitCode(here);
      exitSimulated(here, args[0]);
      return true;
    }
    // Node adds the number of a real signal. It keeps the context of the first listener.
    if (isEndingSignal(event) && typeof args[1] === "number" && this === realProcess)
      return inside.exit(() => {
        const hadListeners = removeListeners((one) => one.event === event);
        return passOn() || (hadListeners && process.kill(process.pid, event));
      });
    if (event !== "unhandledRejection" && event !== "uncaughtException") return passOn();
    if (!(args[0] instanceof ProcessEnded) && here?.uncaught(args[0]) !== true) {
      removeListeners((one) => one.event === event);
      const isHandled = passOn();
      isFatal = event === "uncaughtException" && !isHandled;
      return isHandled;
    }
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
