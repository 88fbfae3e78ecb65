/**
 * Tells a JSON or MessagePack codec which call of a subspace it serves. This is no argument of
 * `encode` and `decode`, because it must also pass through an application's codec that wraps them.
 */
import type { Migrations } from "./migrations.ts";
import type { StandardSchema } from "./schema.ts";

/** What the caller has said of a value that it writes. A plain `put` says nothing. */
export type Side = "input" | "output";

/** A read whose result lacks some of the stored fields. */
export interface PartialRead {
  readonly stored: unknown;
  readonly value: unknown;
}

export interface CodecCall {
  /** The codec of the subspace, which may wrap the one with the schema. */
  readonly codec: object;
  /** The subspace's schema of stored values, if it has one. */
  readonly output: StandardSchema | undefined;
  /** Set if the subspace declares a version. */
  readonly migrations: Migrations | undefined;
  readonly side: Side | undefined;
  /** A write keeps the fields that this read has left out. */
  readonly replaced: PartialRead | undefined;
  /** The codec reports here the version of the bytes, or 0 if they have none. */
  storedVersion: number | undefined;
  /** The codec reports here a read that has left out fields. */
  partial: PartialRead | undefined;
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
