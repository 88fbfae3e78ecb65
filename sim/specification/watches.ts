/** A watch, which must deliver a write that its caller makes after the call. */
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { type Drawn, type OptionsOf, selectionOf } from "./arguments.ts";
import {
  type Caller,
  describe,
  ignore,
  PAGED,
  type Rule,
  textOf,
  UNSEEN_STAGES,
} from "./caller.ts";
import type { Change, Instant, Pair, Watch } from "./history.ts";
import { writeOne } from "./transactions.ts";
import { explainedMs } from "./waits.ts";

export type WatchOptions = Drawn<OptionsOf<TxnClient["watch"]>>;

/** The most time for moving and removing the GC barrier, and for the caller's own write. */
const GRACE_MS = 8000;
/** A watch waits for its next position, and then finishes the requests that it has begun. */
const EVENT_STAGES = 2;
/** Before the first event, a watch also asks for a timestamp and for the safe point. */
const FIRST_STAGES = EVENT_STAGES + 2;
/** Before a snapshot, a watch also asks for the feature level and for a first page. */
const SNAPSHOT_STAGES = FIRST_STAGES + 2;
/** A watch pauses after requests that have timed out. */
const PAUSE_MS = 200;

/**
 * Reads events until that of a write to `key`, or one event if there is no such key. It rests for
 * `restMs` after each.
 */
export async function watch(
  caller: Caller,
  drawn: WatchOptions,
  key: string | undefined,
  restMs: number,
): Promise<void> {
  const { client, host, history } = caller;
  const from = history.timestampOf(drawn.from ?? "now");
  const what = describe("watch", { ...drawn, from: from?.toString() });
  const [span, has] = [caller.open(), selectionOf(drawn)];
  const events: Watch["events"][number][] = [];
  const stop = host.controller();
  const { prefix = "", start = "", end = "" } = drawn;
  const isEmpty = !has(start > prefix ? start : prefix) || (end !== "" && start >= end);
  let position: Instant | undefined = from === undefined ? undefined : { ts: from };
  let snapshot: Pair[] | undefined = drawn.snapshot === true ? [] : undefined;
  let stages = snapshot === undefined ? FIRST_STAGES : UNSEEN_STAGES;
  let [writeMs, eventAtMs] = [0, span.startMs];
  const graceSince = (sinceMs: number, ownMs: number): number =>
    Math.min(GRACE_MS, ownMs + explainedMs(host, sinceMs));
  const rule: Rule = {
    ...PAGED,
    errors: [isEmpty && "misuse"],
    defaultMs: Infinity,
    firstStages: SNAPSHOT_STAGES,
    readTs: from,
    outer: stop.signal,
    get graceMs() {
      return graceSince(span.startMs, writeMs);
    },
  };
  try {
    await caller.call(what, drawn, rule, async (given, lap) => {
      given.signal?.addEventListener("abort", () => stop.abort());
      if (given.signal?.aborted === true) stop.abort();
      const stream = client.watch({ ...given, from, signal: stop.signal });
      const goal =
        key === undefined
          ? 0n
          : await writeOne(caller, key, { signal: drawn.signal }).catch(ignore);
      if (goal === undefined) stop.abort();
      lap(Infinity);
      [writeMs, eventAtMs] = [host.nowMs() - span.startMs, host.nowMs()];
      const lapEvent = (): void => {
        // After the snapshot, only `progress` shows whether it advances.
        const isVisible = drawn.progress === true || snapshot !== undefined;
        lap(isVisible ? stages : Infinity, graceSince(eventAtMs, 0), PAUSE_MS + restMs);
        eventAtMs = host.nowMs();
      };
      try {
        for await (const event of stream) {
          lapEvent();
          const { commitTs, partial } = event;
          if (partial !== true) stages = EVENT_STAGES;
          const changes = event.changes.map(
            ({ key: changed, value, previous, expiresAtMs = 0 }): Change => ({
              key: textOf(changed),
              value: value && textOf(value),
              previous: previous && textOf(previous),
              expiresAtMs,
            }),
          );
          if (snapshot === undefined) {
            caller.expect(
              changes.length > 0 || drawn.progress === true,
              what,
              "has an empty event",
            );
            events.push({ commitTs, changes });
          } else {
            snapshot.push(...changes);
            if (partial === true) continue;
            caller.expect(commitTs === (from ?? commitTs), what, `has a snapshot at ${commitTs}`);
            if (from === undefined) caller.stamp(what, commitTs, span);
            position = { ts: commitTs };
            history.add({ type: "read", what, at: position, has, seen: snapshot });
            snapshot = undefined;
          }
          if (goal !== undefined && commitTs >= goal) {
            const isDelivered = events.at(-1)?.changes.some((change) => change.key === key);
            const isWanted = key !== undefined && events.length > 0;
            return caller.expect(!isWanted || isDelivered === true, what, `skips ${goal}`);
          }
          if (restMs > 0) await host.sleep(restMs, stop.signal);
        }
      } finally {
        lapEvent();
      }
      host.fail(`${what} ends by itself`);
    });
  } finally {
    // While PD fails, a watch estimates the time of its call.
    const begun = position ?? (host.isUndisturbed ? { span: caller.close(span) } : undefined);
    history.add({ type: "watch", what, from: begun, has, events });
  }
}
