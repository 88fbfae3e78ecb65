/**
 * The client library names a store by the id that PD gave it, and the simulator by its machine.
 * A program's errors get the machine's name, so that they agree with the log and the picture.
 */
import { ClientError } from "../../../client/core/errors.ts";
import type { Observer } from "../../../client/core/ports.ts";
import { withStoreNames } from "../../kernel/names.ts";
import type { World } from "../../kernel/world.ts";

/** Only these errors name stores. Others may quote a key that merely looks like such a name. */
export const namesStores = (reason: string): boolean =>
  ["timeout", "undetermined", "refused"].includes(reason);

export function nameStoresIn(world: World, error: unknown): unknown {
  if (error instanceof ClientError && namesStores(error.reason))
    error.message = withStoreNames(world, error.message);
  return error;
}

/** Wraps `observer`, so that the errors of all operations name machines. */
export const namingStores = (world: World, observer: Observer | undefined): Observer => ({
  useSignal: (signal) => observer?.useSignal(signal),
  ...(observer?.bodies && { bodies: observer.bodies }),
  trace(operation, key, run) {
    const named = (): ReturnType<typeof run> =>
      run().catch((error: unknown) => {
        throw nameStoresIn(world, error);
      });
    return observer === undefined ? named() : observer.trace(operation, key, named);
  },
});
