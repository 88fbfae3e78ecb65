/**
 * The global variables of one process's modules. They read those of the test, but keep what they
 * write. Otherwise a singleton on `globalThis` would be shared, and each listener of `process`
 * would keep its run in memory.
 */

/** Has only the variables that differ from the test's. */
export function createGlobals(): Record<string, unknown> {
  const own = Object.create(null) as Record<string, unknown>;
  const global = overlay(globalThis, own);
  // The fields in which an `EventEmitter` keeps its listeners.
  const listeners = { _events: Object.create(null) as object, _eventsCount: 0 };
  const ownProcess = overlay(process, { ...listeners, exitCode: undefined });
  return Object.assign(own, { global, globalThis: global, process: ownProcess });
}

/** A view of `base` in which the properties of `own` come first. All changes go to `own`. */
function overlay(base: object, own: object): object {
  const holderOf = (key: PropertyKey): object => (Object.hasOwn(own, key) ? own : base);
  return new Proxy(own, {
    get: (_, key): unknown => Reflect.get(holderOf(key), key),
    set: (_, key, value) => Reflect.set(own, key, value),
    has: (_, key) => key in holderOf(key),
    ownKeys: () => [...new Set([...Reflect.ownKeys(base), ...Reflect.ownKeys(own)])],
    getPrototypeOf: () => Reflect.getPrototypeOf(base),
    getOwnPropertyDescriptor(_, key) {
      const found = Reflect.getOwnPropertyDescriptor(holderOf(key), key);
      return found && holderOf(key) === base ? { ...found, configurable: true } : found;
    },
    defineProperty(_, key, descriptor) {
      // A redefined property keeps the attributes that the descriptor leaves out.
      if (holderOf(key) === base && key in base) Reflect.set(own, key, Reflect.get(base, key));
      return Reflect.defineProperty(own, key, descriptor);
    },
  });
}
