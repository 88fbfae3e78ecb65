import * as assert from "uvu/assert";
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import type { LogIndex, Term, Ticket } from "../../../engine/base/ids.ts";
import type { Entry } from "../../../engine/raft/types.ts";
import { settle } from "../../../engine/region/propose.ts";
import type { Pending } from "../../../engine/region/replica.ts";
import type { Turn } from "../../../engine/region/turn.ts";
import type { RegionEffect } from "../../../engine/region/types.ts";
import { suite } from "../../harness.ts";

const test = suite("region/settle");

const waiting = (ticket: number, index: number, term: number): Pending => ({
  index: index as LogIndex,
  term: term as Term,
  callers: [{ ticket: ticket as Ticket, method: "RawPut", commands: 1 }],
});

const applied = (index: number, term: number): Entry => ({
  index: index as LogIndex,
  term: term as Term,
  type: "normal",
  data: EMPTY_BYTES,
});

/** Settles `pending` after `entry`: the tickets that wait on, and what the others were told. */
function applyResults(
  pending: readonly Pending[],
  entry: Entry,
): { readonly left: readonly number[]; readonly told: readonly string[] } {
  const effects: RegionEffect[] = [];
  const outcome = { type: "raw", results: [{ succeeded: true, previous: undefined }] } as const;
  const left = settle({ effects } as unknown as Turn, pending, entry, outcome);
  const told = effects.map((effect) => {
    if (effect.type !== "reply" || effect.reply.method !== "RawPut") throw new Error(effect.type);
    return `${effect.ticket}: ${effect.reply.response.regionError?.message ?? "done"}`;
  });
  return { left: left.flatMap(({ callers }) => callers.map(({ ticket }) => ticket)), told };
}

test("an applied entry answers its own proposal, and leaves those behind it to wait", () => {
  const pending = [waiting(1, 131, 12), waiting(2, 132, 12), waiting(3, 133, 13)];
  assert.equal(applyResults(pending, applied(131, 12)), { left: [2, 3], told: ["1: done"] });
});

test("a proposal at an index that another entry has taken was overwritten", () => {
  const pending = [waiting(1, 130, 11), waiting(2, 131, 11)];
  const told = ["1: stale command", "2: stale command"];
  assert.equal(applyResults(pending, applied(131, 12)), { left: [], told });
});

test("a proposal of an older term cannot follow an applied entry, wherever it was", () => {
  // Proposed at 135 in term 11; deposed; elected again with a shorter log; proposed at 131.
  const pending = [waiting(1, 135, 11), waiting(2, 131, 12)];
  const told = ["1: stale command", "2: done"];
  assert.equal(applyResults(pending, applied(131, 12)), { left: [], told });
});

test.run();
