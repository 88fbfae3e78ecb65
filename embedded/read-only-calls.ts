/** Keeps the client and the store of a read-only database from writing. */
import { METHOD_CLASSES } from "../engine/access/methods.ts";
import { failed } from "../client/core/transport/call-failures.ts";
import type { PdReply } from "../engine/protocol/services.ts";
import { DENIED, PERMISSION_DENIED } from "../engine/protocol/status.ts";
import type { ClosablePorts } from "../client/node/override.ts";

/** By the first words the client knows that a commit has had no effect. */
const READ_ONLY = failed(
  {
    code: PERMISSION_DENIED,
    message: `${DENIED}: the database is read-only; open it without readOnly to write`,
  },
  undefined,
);

/**
 * Refuses the calls that need a grant to write. A reader still resolves the locks that it meets.
 */
export function withoutWrites(ports: ClosablePorts): ClosablePorts {
  const inner = ports.transport;
  const transport: ClosablePorts["transport"] = {
    calls: inner.calls,
    feed: inner.feed?.bind(inner),
    pd: (...given) => inner.pd(...given),
    tikv(address, call, options) {
      const kind = METHOD_CLASSES.get(`/tikvpb.Tikv/${call.method}`);
      if (kind === "write" || kind === "change") return Promise.resolve(READ_ONLY);
      return inner.tikv(address, call, options);
    },
    close: () => inner.close(),
  };
  return { ...ports, transport };
}

/** PD's reply for the store, without the GC safe point: its deletes would only fill the memory. */
export function withoutGarbage(reply: PdReply): PdReply {
  if (reply.method !== "GetGCState" || reply.response.gcState === undefined) return reply;
  const gcState = { ...reply.response.gcState, gcSafePoint: 0n, uncheckedFrom: 0n };
  return { ...reply, response: { ...reply.response, gcState } };
}
