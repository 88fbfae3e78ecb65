/**
 * A client shares one connection with the transactions and snapshots that an application gets. The
 * simulator's reports find it here.
 */
const CONNECTION = Symbol.for("rutile.connection");

/** The property is not enumerable, so that printing a client does not print its connection. */
export function setConnection(target: object, connection: object): void {
  Object.defineProperty(target, CONNECTION, { value: connection, configurable: true });
}

/** Does not get the property, because a program's proxy may take each one for a method. */
export const connectionOf = (target: object): object | undefined =>
  Object.getOwnPropertyDescriptor(target, CONNECTION)?.value as object | undefined;
