/**
 * Lets simulated code wait for the computations of Node's thread pool. They take no virtual time,
 * and end in the order in which they began. Their native handles are intercepted, because programs
 * keep the public functions in variables, as with `promisify(scrypt)`.
 */
import { AsyncResource } from "node:async_hooks";
import { types } from "node:util";

/** Resolves when the pool has finished, to the function that tells the program. */
export type Computation = Promise<() => void>;

/** Takes a computation that the running code begins. Undefined outside of simulations. */
type Queue = () => Computation[] | undefined;

type Method = (...args: unknown[]) => unknown;
type Handle = Partial<Record<"run" | "ondone" | "init" | "write" | "onerror", Method>>;

/** Types of `async_hooks`. Random bytes are missing, because they must come from the seed. */
const CRYPTO_JOB =
  /^(?:ARGON2|CHECKPRIME|CIPHER|DERIVEBITS|HASH|KEYEXPORT|KEYGEN|KEYPAIRGEN|PBKDF2|SCRYPT|SIGN|VERIFY)REQUEST$/;

/** Returns false if the new resource is no computation. */
export function interceptComputation(type: string, resource: object, queueOf: Queue): boolean {
  if (type === "ZLIB") interceptStream(resource, queueOf);
  else if (CRYPTO_JOB.test(type)) interceptJob(resource, queueOf);
  else return false;
  return true;
}

/** A job has a callback, returns a promise, or is synchronous. */
function interceptJob(job: Handle, queueOf: Queue): void {
  const { run } = job;
  job.run = () => {
    const [result, queue, { ondone }] = [run!.call(job), queueOf(), job];
    if (queue === undefined) return result;
    if (ondone !== undefined) {
      const finish = begin(queue);
      job.ondone = (...args) => finish(() => ondone.apply(job, args));
    }
    if (!types.isPromise(result)) return result;
    const finish = begin(queue);
    return new Promise((resolve) => {
      const settle = (): void => finish(() => resolve(result));
      result.then(settle, settle);
    });
  };
}

/** Each `write` ends with the callback that `init` has got, or with `onerror`. */
function interceptStream(handle: Handle, queueOf: Queue): void {
  const { init, write } = handle;
  let finish: Finish | undefined;
  let hasWritten = false;
  const deferred =
    (callback: Method): Method =>
    (...args) => {
      const pending = finish;
      finish = undefined;
      if (pending === undefined) callback.apply(handle, args);
      else pending(() => callback.apply(handle, args));
    };
  handle.init = (...args) =>
    init!.apply(
      handle,
      args.map((one) => (typeof one === "function" ? deferred(one as Method) : one)),
    );
  handle.write = (...args) => {
    if (!hasWritten) Reflect.set(handle, "onerror", deferred(handle.onerror!));
    hasWritten = true;
    write!.apply(handle, args);
    const queue = queueOf();
    finish = queue && begin(queue);
  };
}

type Finish = (tell: () => unknown) => void;

/** The program is told in its own context, where an error of its callback is uncaught. */
function begin(queue: Computation[]): Finish {
  const context = new AsyncResource("computation");
  let finish!: Finish;
  queue.push(
    new Promise((resolve) => {
      finish = (tell) => resolve(() => context.runInAsyncScope(() => process.nextTick(tell)));
    }),
  );
  return finish;
}
