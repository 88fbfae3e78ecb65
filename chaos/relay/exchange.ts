/** What the relay shows of a call, whether it came alone or in `BatchCommands`. */
import {
  type ClientHeaders,
  type ClientName,
  type Habits,
  recognizeClient,
} from "../../engine/protocol/clients.ts";
import type { Context } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { UnaryResult } from "../../runtime/grpc/client.ts";
import { UNAVAILABLE } from "../../runtime/grpc/status.ts";
import { hasSucceeded } from "../../sim/frontends/proptest/calls/requests.ts";

/** A failure of a batched call breaks its stream, because a batch has no status for one call. */
export type Outcome = UnaryResult<unknown>;
export type Failure = Extract<Outcome, { ok: false }>;

/** The clients that repeat calls in different ways. Python's client wraps Rust's. */
export type Client = "go" | "rust" | "java" | "rutile" | "other";

export interface Exchange {
  readonly call: TikvCall;
  /** The index of the store that it was sent to. */
  readonly store: number;
  readonly client: Client;
  readonly habits: Habits;
  /** The time that its client allows for the answer. Infinite if the request states none. */
  readonly timeoutMs: number;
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

export type Pass = (
  part: Omit<Exchange, "store" | "send" | "client" | "habits">,
  headers: ClientHeaders,
) => Promise<Outcome>;

const REPEATS_LIKE: Readonly<Record<ClientName, Client>> = {
  "rust-0.1": "rust",
  "rust-0.3": "rust",
  "rust-0.4": "rust",
  go: "go",
  java: "java",
  c: "other",
  rutile: "rutile",
  other: "other",
};

export function senderOf(headers: ClientHeaders): Pick<Exchange, "client" | "habits"> {
  const { name, habits } = recognizeClient(headers);
  return { client: REPEATS_LIKE[name], habits };
}

/** A batched call has no header of its own, so it states its timeout in its context. */
export function timeoutOf({ request }: TikvCall, headerMs: number = Infinity): number {
  const { context } = request as { readonly context?: Context };
  return Math.min(headerMs, context?.maxExecutionDurationMs || Infinity);
}

export const isSuccess = (outcome: Outcome): boolean =>
  outcome.ok && hasSucceeded(outcome.response as object);

export const LOST: Failure = {
  ok: false,
  code: UNAVAILABLE,
  message: "the connection to the store was lost (a fault of rutile chaos)",
};

/** Gives a batched call an empty answer, after which `rutile/client` sends the call alone. */
export const SEND_ALONE: Failure = { ...LOST };
