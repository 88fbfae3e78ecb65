/**
 * Calls that read files or their metadata. Code that yields them is written once, and runs either
 * on the thread pool or, where the result is needed at once, with blocking calls.
 */
import { type BigIntStats, fstat, fstatSync, read, readdir, readdirSync } from "node:fs";
import { readSync, stat, statSync } from "node:fs";

type Done<T> = (error: Error | null, result: T) => void;

interface Query<T> {
  readonly blocking: () => T;
  readonly pooled: (done: Done<T>) => void;
}

/** Errors are thrown at the `yield*`. */
export type Queries<T> = Generator<Query<unknown>, T, unknown>;

const BIG = { bigint: true } as const;

function* query<T>(blocking: () => T, pooled: (done: Done<T>) => void): Queries<T> {
  return (yield { blocking, pooled }) as T;
}

export const statsAt = (path: string): Queries<BigIntStats> =>
  query(
    () => statSync(path, BIG),
    (done) => stat(path, BIG, done),
  );

export const statsOf = (fd: number): Queries<BigIntStats> =>
  query(
    () => fstatSync(fd, BIG),
    (done) => fstat(fd, BIG, done),
  );

export const namesIn = (path: string): Queries<string[]> =>
  query(
    () => readdirSync(path),
    (done) => readdir(path, done),
  );

export function* bytesAt(fd: number, offset: number, length: number): Queries<Uint8Array> {
  const bytes = new Uint8Array(length);
  const count = yield* query<number>(
    () => readSync(fd, bytes, 0, length, offset),
    (done) => read(fd, bytes, 0, length, offset, done),
  );
  return bytes.subarray(0, count);
}

export function onThisThread<T>(queries: Queries<T>): T {
  let step = queries.next();
  while (step.done !== true) {
    let result: unknown;
    try {
      result = step.value.blocking();
    } catch (error) {
      step = queries.throw(error);
      continue;
    }
    step = queries.next(result);
  }
  return step.value;
}

/** Once `isCancelled()`, no more of `queries` runs, and the result is undefined. */
export async function onPool<T>(
  queries: Queries<T>,
  isCancelled: () => boolean,
): Promise<T | undefined> {
  let step = queries.next();
  while (step.done !== true) {
    const { pooled } = step.value;
    const [error, result] = await new Promise<Parameters<Done<unknown>>>((resolve) =>
      pooled((...outcome) => resolve(outcome)),
    ).catch((thrown: Error) => [thrown, undefined] as const);
    if (isCancelled()) return undefined;
    step = error ? queries.throw(error) : queries.next(result);
  }
  return step.value;
}
