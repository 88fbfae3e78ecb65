/** The traits of a call's client. */
import { type ClientHeaders, NO_TRAITS, recognizeClient } from "../../engine/protocol/clients.ts";
import type { Traits } from "../../engine/protocol/clients.ts";

/** Most calls have the headers of the call before them. */
let last: { readonly headers: ClientHeaders; readonly traits: Traits | undefined } | undefined;

/** Undefined if the client has none. */
export function traitsOf(headers: ClientHeaders): Traits | undefined {
  const { "user-agent": agent, "grpc-accept-encoding": encoding } = headers;
  if (
    last === undefined ||
    last.headers["user-agent"] !== agent ||
    last.headers["grpc-accept-encoding"] !== encoding
  ) {
    const { traits } = recognizeClient(headers);
    last = {
      headers: { "user-agent": agent, "grpc-accept-encoding": encoding },
      traits: traits === NO_TRAITS ? undefined : traits,
    };
  }
  return last.traits;
}
