/** Watches a checked history from the past, through each of the three watch RPCs. */
import { EMPTY_KEY, type Key, prefixEnd } from "../../../../engine/base/bytes.ts";
import type { PlacementCall, WatchReply } from "../../../../engine/placement/types.ts";
import { WatchCreateRequest } from "../../../../engine/protocol/gen/etcdserverpb.ts";
import { EventType } from "../../../../engine/protocol/gen/pdpb.ts";
import { type EtcdState, pairsAt } from "../../../checkers/protocol/etcd/model.ts";
import { ANY, matches } from "../../../checkers/protocol/match.ts";
import { below } from "../../../base/random.ts";
import type { PdRound } from "../pd-round.ts";

const WATCH_ID = 7;

export async function replayWatches(
  round: PdRound,
  state: EtcdState,
  prefix: Key,
  compacted: number,
): Promise<void> {
  const startRevision = compacted + below(round.random, 3);
  const changes = state.changes
    .filter(({ modRevision }) => modRevision >= startRevision)
    .map((kv) => {
      const [prevKv] = pairsAt(state, { key: kv.key, rangeEnd: EMPTY_KEY }, kv.modRevision - 1);
      return { type: kv.version === 0 ? EventType.DELETE : EventType.PUT, kv, prevKv };
    });
  const fields = {
    key: prefix,
    rangeEnd: prefixEnd(prefix),
    startRevision,
    prevKv: round.oneIn(2),
  };
  const events = changes.map((event) => (fields.prevKv ? event : { ...event, prevKv: undefined }));
  await expectEvents(round, await round.callOf("Watch", fields), events);
  // A filter has the number of the event type that it drops.
  const filters = round.oneOf<WatchCreateRequest["filters"]>([[], [0], [1]]);
  const value = WatchCreateRequest.make({
    ...fields,
    filters,
    watchId: WATCH_ID,
    progressNotify: true,
  });
  const create = await round.callOf("EtcdWatch", {
    requestUnion: { case: "createRequest", value },
  });
  await expectEvents(
    round,
    create,
    events.filter(({ type }) => !filters.includes(type)),
  );
  const items = changes.map(({ type, kv, prevKv }) => ({
    name: kv.key,
    kind: type,
    payload: (kv.version > 0 ? kv : prevKv)?.value,
  }));
  await expectEvents(
    round,
    await round.callOf("WatchGlobalConfig", { configPath: prefix, revision: startRevision }),
    items,
  );
}

async function expectEvents(
  round: PdRound,
  call: PlacementCall,
  expected: readonly unknown[],
): Promise<void> {
  const stream = round.stream<PlacementCall, WatchReply>(round.oneOf(round.world.members), call);
  const received = (): unknown[] =>
    stream.replies.flatMap(({ response }): readonly unknown[] =>
      "changes" in response ? response.changes : "events" in response ? response.events : [],
    );
  const until = (what: string, holds: () => boolean): Promise<void> =>
    round.until(what, 1000, () => stream.code !== undefined || holds());
  try {
    await until(`the events of ${call.method}`, () => received().length >= expected.length);
    if (call.method !== "EtcdWatch") return;
    stream.client.send(
      await round.callOf("EtcdWatch", {
        requestUnion: { case: "cancelRequest", value: { watchId: WATCH_ID } },
      }),
    );
    const cancelled = { header: ANY, watchId: WATCH_ID, canceled: true };
    await until("the end of a watch", () => matches(cancelled, stream.replies.at(-1)?.response));
  } finally {
    stream.client.cancel();
    round.expect(call, received(), expected.slice(0, received().length));
  }
}
