/** Raft messages that decode, with small terms and indexes that follow no protocol. */
import * as fc from "fast-check";
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import { LogIndex, Term, Ticket } from "../../../engine/base/ids.ts";
import type { Entry, RaftMessage } from "../../../engine/raft/types.ts";
import { votersOf } from "./cluster.ts";

/** Terms are at most `maxTerm`, and indexes at most `maxIndex`. */
export function wrongMessages(maxTerm: number, maxIndex: number): fc.Arbitrary<RaftMessage> {
  const term = fc.integer({ min: Math.max(0, maxTerm - 4), max: maxTerm }).map(Term);
  const index = fc.integer({ min: 0, max: maxIndex }).map(LogIndex);
  const sentAt = fc.constantFrom(0, 5000, 1e9);
  const flag = fc.boolean();
  const round = fc.nat(3);
  const ticket = fc.constant(Ticket(1));
  const note = fc.constant(EMPTY_BYTES);
  const kind = fc.constantFrom<Entry["type"]>("normal", "normal", "normal", "configuration");
  const append = fc
    .record({
      type: fc.constant("append_request" as const),
      term,
      previousIndex: index,
      previousTerm: term,
      entries: fc.array(fc.record({ term, type: kind, data: note }), { maxLength: 3 }),
      commit: index,
      sentAt,
    })
    .map((m) => ({
      ...m,
      entries: m.entries.map((entry, i) => ({
        ...entry,
        index: LogIndex(m.previousIndex + 1 + i),
      })),
    }));
  const metadata = fc.record({ index, term, configuration: fc.constant(votersOf(1, 2, 3)) });
  const type = <T extends RaftMessage["type"]>(name: T): fc.Arbitrary<T> => fc.constant(name);
  return fc.oneof(
    { arbitrary: append, weight: 4 },
    fc.record({
      type: type("append_response"),
      term,
      index,
      rejected: flag,
      hintIndex: index,
      hintTerm: term,
      sentAt,
    }),
    fc.record({ type: type("heartbeat_request"), term, commit: index, sentAt, round }),
    fc.record({ type: type("heartbeat_response"), term, sentAt, round }),
    fc.record({
      type: type("vote_request"),
      term,
      pre: flag,
      lastIndex: index,
      lastTerm: term,
      transfer: fc.option(sentAt, { nil: undefined }),
      priority: round,
    }),
    fc.record({ type: type("vote_response"), term, pre: flag, granted: flag }),
    fc.record({ type: type("snapshot"), term, metadata }),
    fc.record({ type: type("snapshot_request"), term, index }),
    fc.record({ type: type("timeout_now"), term, sentAt }),
    fc.record({ type: type("read_index_request"), term, ticket, note }),
    fc.record({ type: type("read_index_response"), term, ticket, index, note }),
  );
}
