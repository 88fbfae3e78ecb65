/** Calls to PD that end when PD refuses them, and are repeated after any other failure. */
import type { RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall } from "../../../engine/protocol/services.ts";
import { INVALID_ARGUMENT, UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import type { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import type { Attempt, Placement, ReplyTo } from "./placement.ts";

export function callPd<M extends PdCall["method"]>(
  { placement }: { readonly placement: Placement },
  backoff: Backoff,
  method: M,
  make: (header: RequestHeader) => Extract<PdCall, { method: M }>["request"],
): Promise<ReplyTo<M>> {
  return repeatUnlessRefused(backoff, () =>
    placement.attempt(backoff, method, (header) => ({ method, request: make(header) }) as PdCall),
  );
}

export async function repeatUnlessRefused<Response>(
  backoff: Backoff,
  ask: () => Promise<Attempt<Response>>,
): Promise<Response> {
  for (;;) {
    const attempt = await ask();
    if (attempt.ok) return attempt.response;
    const { code, problem } = attempt;
    if (code === INVALID_ARGUMENT || code === UNIMPLEMENTED)
      throw new ClientError("refused", problem);
    await backoff.wait("placement_rpc", problem);
  }
}
