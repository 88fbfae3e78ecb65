/** Lets the caller end a generator that is waiting for its next value. */

/**
 * A generator queues `return` and `throw` behind a pending `next`. The result calls `interrupt`
 * first, which must make that `next` settle.
 */
export function interruptible<T>(
  generator: AsyncGenerator<T, void, undefined>,
  interrupt: () => unknown,
): AsyncGenerator<T, void, undefined> {
  const interrupting =
    <Argument, Result>(end: (argument: Argument) => Promise<Result>) =>
    async (argument: Argument): Promise<Result> => {
      const [, result] = await Promise.all([interrupt(), end(argument)]);
      return result;
    };
  generator.return = interrupting(generator.return.bind(generator));
  generator.throw = interrupting(generator.throw.bind(generator));
  return generator;
}
