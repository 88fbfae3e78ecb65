/**
 * A client with several watches on one stream. It reads at varying speeds, asks for progress,
 * replaces watches, and resumes on other members, as etcd's client does.
 */
import { Key } from "../../../engine/base/bytes.ts";
import { prefixSpan } from "../../../engine/placement/etcd-service/key-call.ts";
import type { WatchCall, WatchReply } from "../../../engine/placement/types.ts";
import {
  WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "../../../engine/protocol/gen/etcdserverpb.ts";
import { type EtcdChecker, PREFIXES } from "../../checkers/etcd.ts";
import { schedule } from "../../kernel/event-queue.ts";
import type { Client, PlacementMachine, World } from "../../kernel/world.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { type ClientStream, openStream } from "../../kernel/streams.ts";
import type { ClientContext } from "../definition.ts";
import { ScriptClient } from "../script-client.ts";

interface Watch {
  readonly prefix: string;
  id: number;
  next: number;
  created: boolean;
}

const THINK_US = 400_000;
const READ_DELAYS_US = [0, 0, 20_000, 400_000];
const ALL_WATCHES = -1;

export class Watcher {
  readonly client: Client;
  readonly #world: World;
  readonly #checker: EtcdChecker;
  readonly #watches: Watch[] = PREFIXES.map((prefix) => ({
    prefix,
    id: 0,
    next: 2,
    created: false,
  }));
  #stream: ClientStream<WatchCall> | undefined;
  #lastId = 0;

  constructor(context: ClientContext, checker: EtcdChecker) {
    this.#world = context.world;
    this.#checker = checker;
    this.client = new ScriptClient(context, (client) =>
      client.operate(THINK_US, ({ random }) => this.#act(random)),
    );
  }

  /** Up to which all its watches are complete. */
  get revision(): number {
    return Math.min(...this.#watches.map(({ next }) => next)) - 1;
  }

  connect(member: PlacementMachine, readDelayUs: number): void {
    const world = this.#world;
    this.#stream?.cancel();
    const [first, ...others] = this.#watches.map((watch) => this.#create(watch));
    if (first === undefined) return;
    this.#stream = openStream<WatchCall, WatchReply>(world, this.client.node, member, first, {
      message: ({ method, response }, run) => {
        if (method === "EtcdWatch") this.#receive(response);
        schedule(world.queue, world.timeUs + readDelayUs, {
          type: "action",
          name: "watch read",
          run,
        });
      },
      ended: () => (this.#stream = undefined),
    });
    for (const call of others) this.#stream.send(call);
  }

  requestProgress(): void {
    this.#stream?.send(callOf({ case: "progressRequest", value: {} }));
  }

  #act(random: Random): void {
    const kind = below(random, 8);
    if (this.#stream === undefined || kind === 0) {
      this.connect(pick(random, this.#world.members), pick(random, READ_DELAYS_US));
    } else if (kind === 1) {
      const watch = pick(random, this.#watches);
      this.#stream.send(callOf({ case: "cancelRequest", value: { watchId: watch.id } }));
      watch.next = Math.max(2, watch.next - below(random, 10));
      this.#stream.send(this.#create(watch));
    } else if (kind < 5) this.requestProgress();
  }

  #create(watch: Watch): WatchCall {
    this.#lastId += 1;
    watch.id = this.#lastId;
    watch.created = false;
    const fields = { watchId: watch.id, startRevision: watch.next, progressNotify: true };
    const value = WatchCreateRequest.make({ ...prefixSpan(Key(watch.prefix)), ...fields });
    return callOf({ case: "createRequest", value });
  }

  #receive(response: WatchResponse): void {
    for (const watch of this.#watches) {
      if (response.watchId === ALL_WATCHES ? !watch.created : response.watchId !== watch.id)
        continue;
      watch.created = true;
      watch.next = this.#checker.watched(this.client.name, watch.prefix, watch.next, response);
      if (response.canceled) this.#stream?.send(this.#create(watch));
    }
  }
}

const callOf = (requestUnion: WatchRequest["requestUnion"]): WatchCall => ({
  method: "EtcdWatch",
  request: { requestUnion },
});
