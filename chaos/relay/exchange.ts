/** What the relay shows of a call, whether it came alone or in `BatchCommands`. */
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { UnaryResult } from "../../runtime/grpc/client.ts";
import { UNAVAILABLE } from "../../runtime/grpc/status.ts";
import { hasSucceeded } from "../../sim/frontends/simulation/calls/requests.ts";

/** A failure of a batched call breaks its stream, because a batch has no status for one call. */
export type Outcome = UnaryResult<unknown>;

export interface Exchange {
  readonly call: TikvCall;
  /** The index of the store that it was sent to. */
  readonly store: number;
  readonly isBatched: boolean;
  /** Whether its client still waits for the answer. */
  readonly isOpen: () => boolean;
  /** Passes it to the store, if it is open. */
  readonly forward: () => Promise<Outcome>;
  /** Makes a call to the same store that does not depend on the client. */
  readonly send: (call: TikvCall) => Promise<Outcome>;
}

/** Decides what the client gets. Never rejects. */
export type Intercept = (exchange: Exchange) => Promise<Outcome>;

export type Pass = (part: Omit<Exchange, "store" | "send">) => Promise<Outcome>;

export const isSuccess = (outcome: Outcome): boolean =>
  outcome.ok && hasSucceeded(outcome.response as object);

export const LOST: Outcome = {
  ok: false,
  code: UNAVAILABLE,
  message: "the connection to the store was lost (a fault of rutile chaos)",
};
