/**
 * Tells a codec with a schema which call of a subspace it serves. This is no argument of `encode`
 * and `decode`, because it must also pass through an application's codec that wraps them.
 */
import type { Migrations } from "./migrations.ts";
import type { StandardSchema } from "./schema.ts";
import type { UndecidedFields } from "./inference/undecided-fields.ts";

/** What the caller has said of a value that it writes. A plain `put` says nothing. */
export type Side = "input" | "output";

export interface CodecCall {
  readonly key: Uint8Array;
  /** The codec of the subspace, which may wrap the one with the schema. */
  readonly codec: object;
  /** The subspace's schema of stored values, if it has one. */
  readonly output?: StandardSchema | undefined;
  readonly undecided?: UndecidedFields | undefined;
  readonly side?: Side | undefined;
  /** The subspace's schema `output` has accepted the value. */
  readonly isChecked?: boolean;
  /** Set if the subspace declares a version. */
  readonly migrations?: Migrations | undefined;
  /** A JSON or MessagePack codec reports here the version of the bytes, or 0 if they have none. */
  storedVersion?: number | undefined;
  /** It sets this if it has ignored `migrations`, because its schema has no `output`. */
  lacksOutput?: boolean;
  /** It sets this if a read has inferred a conversion, of which it warns itself. */
  isInferred?: boolean;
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
