/** Stores know a keyspace only by its id. A client puts the name into their refusals. */
import { ClientError } from "../errors.ts";
import type { Observer, Ports } from "../ports.ts";

/** All requests of a client are for its own keyspace, so the id can be no other. */
export const namingKeyspace = (text: string, name: string | undefined): string =>
  name === undefined ? text : text.replace(/( data in keyspace )\d+/, `$1"${name}"`);

export function withKeyspaceName(error: unknown, name: string | undefined): unknown {
  if (error instanceof ClientError && error.reason === "refused")
    error.message = namingKeyspace(error.message, name);
  return error;
}

/** Runs each operation of a client. */
export function tracerOf({ observer }: Ports, keyspace: string | undefined): Observer["trace"] {
  if (observer === undefined) return (_operation, _key, run) => run();
  if (keyspace === undefined) return observer.trace;
  const rethrow = (error: unknown): never => {
    throw withKeyspaceName(error, keyspace);
  };
  return (operation, key, run) => observer.trace(operation, key, () => run().catch(rethrow));
}
