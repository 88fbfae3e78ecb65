/** All that differs between fast-check 3, 4 and 5, of which a user's project may have any. */
import { types } from "node:util";
import * as fc from "fast-check";

/** The exports that version 5 has removed. */
interface Removed {
  readonly stream?: <T>(values: IteratorObject<T>) => IteratorObject<T>;
  readonly asyncDefaultReportMessage?: (run: object) => Promise<string | undefined>;
}

const { stream, asyncDefaultReportMessage } = fc as Removed;

/** Before version 3.20, this was only a method. */
export const noShrink = <T>(
  arbitrary: fc.Arbitrary<T> & { noShrink?: () => fc.Arbitrary<T> },
): fc.Arbitrary<T> => arbitrary.noShrink?.() ?? fc.noShrink(arbitrary);

/** Before version 5, an arbitrary's `shrink` must return a `Stream`. */
export const asShrinks = <T>(values: IteratorObject<T>): IteratorObject<T> =>
  stream?.(values) ?? values;

/** Rejects with fast-check's own report of a failed property, with `cause` as its error. */
export async function throwReport(run: fc.RunDetails<unknown>, cause: unknown): Promise<void> {
  if (asyncDefaultReportMessage !== undefined) {
    // Version 3 prints `error`, which is the report from before the faults were shrunk.
    const error = String(cause).split("\n")[0];
    throw new Error(await asyncDefaultReportMessage({ ...run, error }), { cause });
  }
  const reporter = fc.defaultReporter()(0, new Map());
  await reporter.onAllRunsComplete!({ ...run, errorInstance: cause } as fc.RunDetails<unknown>);
}

type Predicate = (...inputs: unknown[]) => unknown;

/** A property of any version keeps its function in this field, and calls it in `run`. */
interface Property {
  predicate: Predicate;
  run: (this: Property, ...inputs: unknown[]) => unknown;
}

const accepting = new WeakSet<Predicate | Property["run"]>();

/**
 * Lets an asynchronous property pass if it returns a value that `isSuccess`. fast-check fails it
 * for any value but `undefined` and `true`, and offers no hook that sees the value.
 */
export function acceptOutputs(isSuccess: (output: unknown) => boolean): void {
  const example = fc.asyncProperty(fc.constant(0), () => Promise.resolve());
  const prototype = Object.getPrototypeOf(example) as Property;
  const { run } = prototype;
  if (accepting.has(run)) return;
  prototype.run = function (...inputs) {
    const { predicate } = this;
    if (!accepting.has(predicate)) {
      this.predicate = (...given) => {
        const output = predicate(...given);
        if (!types.isPromise(output)) return output;
        return output.then((value) => (isSuccess(value) ? undefined : value));
      };
      accepting.add(this.predicate);
    }
    return run.apply(this, inputs);
  };
  accepting.add(prototype.run);
}
