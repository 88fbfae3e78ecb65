/**
 * Tells a JSON or MessagePack codec which call of a subspace it serves. This is no argument of
 * `encode` and `decode`, because it must also pass through an application's codec that wraps them.
 */
import type { Migrations } from "./migrations.ts";
import type { Source } from "./origins.ts";
import type { StandardSchema } from "./schema.ts";
import type { SchemaRead } from "./stored-objects.ts";

/** What the caller has said of a value that it writes. A plain `put` says nothing. */
export type Side = "input" | "output";

/** Adds the fields that `schema` does not know to its result `value`, or throws. */
export type Complete = (schema: StandardSchema, value: unknown) => unknown;

export interface CodecCall {
  /** The codec of the subspace, which may wrap the one with the schema. */
  readonly codec: object;
  /** The subspace's schema of stored values, if it has one. */
  readonly output: StandardSchema | undefined;
  /** Set if the subspace declares a version. */
  readonly migrations: Migrations | undefined;
  readonly side: Side | undefined;
  /** Set for a write that keeps unknown fields. */
  readonly complete: Complete | undefined;
  /** Set for a read whose result the program gets. */
  readonly sourceOf: ((call: CodecCall) => Source) | undefined;
  /** The codec reports here the version of the bytes, or 0 if they have none. */
  storedVersion: number | undefined;
  /** The codec reports here the schema that it has used, and how often it was called. */
  schema: StandardSchema | undefined;
  uses: number;
  /** The codec reports here the value that it was given, or that it has returned. */
  value: unknown;
  /** The codec reports here what its schema got and returned. */
  read: SchemaRead | undefined;
  /** Whether that read has left out fields. */
  isPartial: boolean;
  /** Whether the schema got the result of a migration. */
  isMigrated: boolean;
}

/** The subspace and the codec may come from two copies of this module. */
const SLOT: unique symbol = Symbol.for("rutile.codec.call");
const slot = ((globalThis as { [SLOT]?: { call?: CodecCall | undefined } })[SLOT] ??= {});

/** Undefined if the application calls the codec itself. */
export const currentCall = (): CodecCall | undefined => slot.call;

/** Codecs are synchronous, so no other call can see `call`. */
export function during<Result>(call: CodecCall | undefined, body: () => Result): Result {
  const outer = slot.call;
  slot.call = call;
  try {
    return body();
  } finally {
    slot.call = outer;
  }
}
