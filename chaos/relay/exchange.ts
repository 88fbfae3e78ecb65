/** What the relay shows of a call, whether it came alone or in `BatchCommands`. */
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { UnaryResult } from "../../runtime/grpc/client.ts";
import { UNAVAILABLE } from "../../runtime/grpc/status.ts";

/** A failure of a batched call breaks its stream, because a batch has no status for one call. */
export type Outcome = UnaryResult<unknown>;

export interface Exchange {
  readonly call: TikvCall;
  /** The index of the store that it was sent to. */
  readonly store: number;
  readonly isBatched: boolean;
  /** Passes it to the store, unless its client has given it up. */
  forward(): Promise<Outcome>;
  /** Makes a call to the same store that does not depend on the client. */
  send(call: TikvCall): Promise<Outcome>;
}

/** Decides what the client gets. Never rejects. */
export type Intercept = (exchange: Exchange) => Promise<Outcome>;

export const LOST: Outcome = {
  ok: false,
  code: UNAVAILABLE,
  message: "the connection to the store was lost (a fault of rutile chaos)",
};
