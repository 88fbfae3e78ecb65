/** A stream of the mock's change feed. Each subscription gets one commit of all its rows. */
import type { Key } from "../../../../engine/base/bytes.ts";
import { FeedInbox } from "../../../../client/core/feed/inbox.ts";
import type { FeedStream } from "../../../../client/core/ports.ts";
import { ChangeDataEvent, type ChangeDataRequest } from "../../../../engine/protocol/gen/cdcpb.ts";
import { Error as FeedError, Event } from "../../../../engine/protocol/gen/cdcpb.ts";
import { Event_LogType, Event_Row } from "../../../../engine/protocol/gen/cdcpb.ts";
import type { NotLeader } from "../../../../engine/protocol/gen/errorpb.ts";
import { UNAVAILABLE } from "../../../../engine/protocol/status.ts";

const { INITIALIZED, PREWRITE, COMMIT } = Event_LogType;

/** The time from the start of a subscription to its commit. */
export const COMMIT_AFTER_MS = 100;

export interface MockStore {
  readonly roundTripMs: number;
  readonly sleep: (ms: number) => Promise<void>;
  readonly onRequest: () => void;
  readonly isDead: () => boolean;
  readonly notLeader: (regionId: number) => NotLeader | undefined;
  readonly keysOf: (request: ChangeDataRequest) => readonly Key[];
}

export function mockFeed(store: MockStore): FeedStream {
  const inbox = new FeedInbox();
  const push = (fields: Partial<ChangeDataEvent>): void => {
    if (store.isDead()) inbox.end({ code: UNAVAILABLE, message: "connection lost" });
    else inbox.push(ChangeDataEvent.make(fields), () => undefined);
  };
  const subscribe = async (request: ChangeDataRequest): Promise<void> => {
    const { regionId, requestId, checkpointTs: startTs } = request;
    const pushEvent = (event: Event["event"]): void =>
      push({ events: [Event.make({ regionId, requestId, event })] });
    await store.sleep(store.roundTripMs);
    const notLeader = store.notLeader(regionId);
    if (notLeader !== undefined)
      return pushEvent({ case: "error", value: FeedError.make({ notLeader }) });
    pushEvent({ case: "entries", value: { entries: [Event_Row.make({ type: INITIALIZED })] } });
    if (store.isDead()) return;
    await store.sleep(COMMIT_AFTER_MS);
    const commitTs = startTs + 1n;
    const entries = store
      .keysOf(request)
      .flatMap((key) => [
        Event_Row.make({ type: PREWRITE, key, startTs }),
        Event_Row.make({ type: COMMIT, key, startTs, commitTs }),
      ]);
    pushEvent({ case: "entries", value: { entries } });
    push({ resolvedTs: { regions: [regionId], requestId, ts: commitTs } });
  };
  return {
    send(request) {
      store.onRequest();
      if (request.request === undefined) void subscribe(request);
    },
    receive: () => inbox.receive(),
    cancel: () => undefined,
  };
}
