/** A watch of all regions of the mock cluster. Its stores send only what the test tells them to. */
import * as assert from "uvu/assert";
import type { Cluster } from "../../../../client/core/routing/cluster.ts";
import { FeedInbox } from "../../../../client/core/feed/inbox.ts";
import type { WatchEvent } from "../../../../client/core/feed/watch.ts";
import type { FeedStream } from "../../../../client/core/ports.ts";
import { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import {
  ChangeDataEvent,
  type ChangeDataRequest,
  Error as FeedError,
  Event,
} from "../../../../engine/protocol/gen/cdcpb.ts";
import { MockCluster } from "./mock-cluster.ts";

export interface Subscribed {
  readonly to: string;
  readonly inbox: FeedInbox;
  readonly request: ChangeDataRequest;
}

export const REGION_NOT_FOUND: Partial<Event> = {
  event: { case: "error", value: FeedError.make({ regionNotFound: { regionId: 0 } }) },
};

export class WideWatch {
  readonly mock: MockCluster;
  readonly cluster: Cluster;
  readonly events: AsyncGenerator<WatchEvent, void, undefined>;
  /** The last registration of each region. */
  readonly subscribed: Map<number, Subscribed> = new Map();
  registrations = 0;

  constructor(regions: number) {
    this.mock = new MockCluster("transactional", regions);
    this.mock.openFeed = (to) => this.#open(to);
    this.cluster = this.mock.connect();
    this.events = new TxnClient(this.cluster).watch({ from: 1n, progress: true });
  }

  /** Runs `body` in virtual time, and ends the watch. */
  run<T>(body: () => Promise<T>): Promise<T> {
    return this.mock.run(body().finally(() => this.events.return()));
  }

  /** Returns the position of the next event. */
  async next(): Promise<bigint | undefined> {
    return (await this.events.next()).value?.commitTs;
  }

  /** Lets all subscriptions become idle, and reads up to position 2. */
  async start(): Promise<void> {
    const first = this.next();
    await this.mock.sleep(500);
    this.send({ idle: {} });
    this.send({ idleResolvedTs: 2n });
    assert.is(await first, 2n);
  }

  /** Sends an event for each of these regions, in one message on each stream. */
  send(fields: Partial<Event>, regions: Iterable<number> = this.subscribed.keys()): void {
    const messages = new Map<FeedInbox, Event[]>();
    for (const regionId of regions) {
      const { inbox, request } = this.subscribed.get(regionId)!;
      const event = Event.make({ regionId, requestId: request.requestId, ...fields });
      if (messages.get(inbox)?.push(event) === undefined) messages.set(inbox, [event]);
    }
    for (const [inbox, events] of messages)
      inbox.push(ChangeDataEvent.make({ events }), () => undefined);
  }

  #open(to: string): FeedStream {
    const inbox = new FeedInbox();
    const send: FeedStream["send"] = (request) => {
      if (request.request !== undefined) return;
      this.registrations += 1;
      this.subscribed.set(request.regionId, { to, inbox, request });
    };
    return { send, receive: () => inbox.receive(), cancel: () => undefined };
  }
}
