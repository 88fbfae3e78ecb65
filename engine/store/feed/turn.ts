/** The fields of a step that are visible to the change feed. */
import type { Uses } from "../context.ts";
import type { LeasesTurn } from "../leases/turn.ts";
import type { ReadsTurn } from "../reads/turn.ts";
import type { Feeds, RequestedRounds } from "./state.ts";

export interface FeedTurn extends Uses<LeasesTurn & ReadsTurn> {
  feeds: Feeds;
  /** How many of the step's events the feed has handled. */
  feedEventCount: number;
}

export function setFeeds(turn: FeedTurn, change: Partial<Feeds>): void {
  const { feeds } = turn;
  turn.feeds = {
    streams: change.streams ?? feeds.streams,
    regions: change.regions ?? feeds.regions,
    names: change.names ?? feeds.names,
    activeNames: change.activeNames ?? feeds.activeNames,
    count: change.count ?? feeds.count,
    scans: change.scans ?? feeds.scans,
    bytes: change.bytes ?? feeds.bytes,
    isUrgent: change.isUrgent ?? feeds.isUrgent,
    urgentStreams: change.urgentStreams ?? feeds.urgentStreams,
    served: change.served ?? feeds.served,
    round: change.round ?? feeds.round,
    requested: change.requested ?? feeds.requested,
  };
}

export function setRequested(turn: FeedTurn, change: Partial<RequestedRounds>): void {
  setFeeds(turn, { requested: { ...turn.feeds.requested, ...change } });
}
