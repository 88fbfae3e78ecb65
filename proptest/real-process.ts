/**
 * Keeps simulated code from ending or changing the test's own process. An exit would otherwise
 * skip the checks that follow it, and the test runner could report a pass.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { constants } from "node:os";
import { lifeOf } from "../sim/frontends/proptest/supervisor.ts";
import { type Inside, inside } from "./context.ts";
import { loadedProcessOf } from "./modules/load.ts";

/** Unwinds the stack of a process that has ended. It is no error of the program. */
export class ProcessEnded extends Error {
  override readonly name = "ProcessEnded";
}

type Handler = (here: Inside, args: unknown[], real: (...args: unknown[]) => unknown) => unknown;

/** By simulation and name, what undoes a change of the real process. */
const changes = new WeakMap<object, Map<string, () => void>>();

/** Without a listener, these do not end a process. */
const HARMLESS_SIGNALS = ["SIGCHLD", "SIGCONT", "SIGPIPE", "SIGURG", "SIGUSR1", "SIGWINCH"];
const SIGNALS: Partial<Record<string, number>> = constants.signals;
export const isEndingSignal = (name: unknown): name is NodeJS.Signals =>
  typeof name === "string" && Object.hasOwn(SIGNALS, name) && !HARMLESS_SIGNALS.includes(name);

const IRREVERSIBLE = [
  "setuid",
  "setgid",
  "seteuid",
  "setegid",
  "setgroups",
  "initgroups",
  "execve",
];

export function exitSimulated(here: Inside, given: unknown): void {
  const loaded = loadedProcessOf(here);
  const status = Number(given ?? loaded?.exitCode ?? takeExitCode(here) ?? 0);
  // A listener may exit too.
  const listeners = loaded?.listeners("exit") ?? [];
  loaded?.removeAllListeners("exit");
  for (const listener of listeners) listener(status);
  end(here, `process.exit(${status})`, status);
}

/**
 * By running simulation, the last process that has sent a signal to the real process's listeners.
 * One of them may wake code outside the run, as that of `events.once` does.
 */
const senders = new Map<object, Inside>();

/** Returns false if the signal is meant for another real process. */
function signalSimulated(here: Inside, [pid, given = "SIGTERM"]: unknown[]): boolean {
  const signal = Object.keys(SIGNALS).find((name) =>
    [name, SIGNALS[name]].includes(given as never),
  );
  if (![process.pid, -process.pid, 0].includes(Number(pid)) || signal === undefined) return false;
  // The real process's listeners run in the simulated one, so their exit ends only that.
  const target = [loadedProcessOf(here), process].find((one) => one?.listenerCount(signal));
  if (signal !== "SIGKILL" && target !== undefined) {
    if (target === process && exitCodes.has(here.simulation)) senders.set(here.simulation, here);
    void Promise.resolve().then(() => target.emit(signal as NodeJS.Signals, signal as never));
  } else if (isEndingSignal(signal))
    end(here, `process.kill() with ${signal}`, 128 + SIGNALS[signal]!);
  return true;
}

const HANDLERS: Readonly<Record<string, Handler>> = {
  exit: (here, [given]) => exitSimulated(here, given),
  reallyExit: (here, [status = 0]) => end(here, "process.reallyExit()", Number(status)),
  abort: (here) => end(here, "process.abort()", 134),
  kill: (here, args, real) => signalSimulated(here, args) || real(...args),
  // Node's own `kill` calls this one. A module may have kept that before the traps were installed.
  _kill: (here, args, real) => (signalSimulated(here, args) ? 0 : real(...args)),
  chdir(here, args, real) {
    const before = process.cwd();
    real(...args);
    noteChange(here, "chdir", () => real(before));
  },
  umask(here, args, real) {
    const before = real(...args);
    if (args[0] !== undefined) noteChange(here, "umask", () => real(before));
    return before;
  },
  // As with a listener of `uncaughtException`, the run must still get the error.
  setUncaughtExceptionCaptureCallback: () => undefined,
  // The channel belongs to the test runner.
  disconnect: () => undefined,
  ...Object.fromEntries(
    IRREVERSIBLE.map((name): [string, Handler] => [
      name,
      ({ refuse }) => {
        const problem = `would change the test's own process with process.${name}(); skip it in tests`;
        throw refuse(problem) ?? new ProcessEnded("the simulation has ended");
      },
    ]),
  ),
};

/** The traps stay, because real I/O can wake the code of a simulation that has ended. */
export function trapRealProcess(): void {
  for (const [name, handler] of Object.entries(HANDLERS)) {
    const original: unknown = Reflect.get(process, name);
    // The mock of a test runner's setup file must still get its calls.
    if (typeof original !== "function" || Reflect.get(original, "mock") !== undefined) continue;
    const real = (...args: unknown[]): unknown => Reflect.apply(original, process, args);
    const apply = (_: unknown, __: unknown, args: unknown[]): unknown => {
      const here = inside.getStore();
      if (here !== undefined) return handler(here, args, real);
      if (name !== "exit" || Number(args[0])) return real(...args);
      // Status 0 would hide the failure of a test.
      if (inExitListener.getStore() === true) throw new ProcessEnded("the simulation has ended");
      const [sender] = senders.values();
      return sender === undefined ? real(...args) : inside.run(sender, handler, sender, args, real);
    };
    Reflect.set(process, name, new Proxy(original, { apply }));
  }
}

const inExitListener = new AsyncLocalStorage<true>();

/** Simulated code's listener for the real exit may clean up or report a failure, but hide none. */
export function runExitListener(listener: () => void): void {
  const { exitCode } = process;
  try {
    inExitListener.run(true, listener);
  } catch (error) {
    if (!(error instanceof ProcessEnded)) throw error;
  }
  if (exitCode && !process.exitCode) process.exitCode = exitCode;
}

/** By running simulation, the real exit code at its start. */
const exitCodes = new WeakMap<object, typeof process.exitCode>();

/** Call this when a simulation begins. It returns what restores the real process at its end. */
export function keepRealProcess(simulation: object): () => void {
  const { exitCode } = process;
  exitCodes.set(simulation, exitCode);
  return () => {
    exitCodes.delete(simulation);
    senders.delete(simulation);
    for (const undo of changes.get(simulation)?.values() ?? []) undo();
    // Node allows no trap for it. Another test may have failed meanwhile, so it is never lowered.
    if (exitCode && !process.exitCode) process.exitCode = exitCode;
  };
}

/** Moves a changed exit code to a simulated process. Later exits and runs must not inherit it. */
export function takeExitCode({ simulation }: Inside): typeof process.exitCode {
  const { exitCode } = process;
  if (!exitCodes.has(simulation) || exitCode === exitCodes.get(simulation)) return undefined;
  process.exitCode = exitCodes.get(simulation);
  return exitCode;
}

function noteChange({ simulation }: Inside, name: string, undo: () => void): void {
  const own = changes.getOrInsertComputed(simulation, () => new Map<string, () => void>());
  own.getOrInsert(name, undo);
}

/**
 * A loop that catches every error could exit for ever without yielding. After so many attempts the
 * call returns, and the code stops at its next wait.
 */
const MAX_UNWINDS = 100;
const unwinds = new WeakMap<object, number>();

function end(here: Inside, call: string, status: number): void {
  const count = unwinds.get(here.process) ?? 0;
  if (count === MAX_UNWINDS) return;
  unwinds.set(here.process, count + 1);
  const { name } = here.process;
  const life = lifeOf(here.process);
  if (life === undefined) {
    const problem = `ends ${name} with ${call}, so the checks after it would never run; start such code with sim.process()`;
    throw here.refuse(problem) ?? new ProcessEnded("the simulation has ended");
  }
  const error = status === 0 ? undefined : new Error(`${name} has ended with ${call}`);
  // The function of the process has returned, so no caller is left to receive the error.
  if (error !== undefined && life.hasFinished) here.uncaught(error);
  life.exit(error);
  throw new ProcessEnded(`${name} has ended with ${call}`);
}
