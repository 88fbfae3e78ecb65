/** The streams that the watches of one client share, and a watch's access to them. */
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { FeedStream, Ports, Signal } from "../ports.ts";
import { BacklogBudget } from "./backlog-budget.ts";
import type { Owner } from "./member.ts";
import { ResolveRequests } from "./resolve-requests.ts";
import { SharedStream } from "./shared-stream.ts";
import { openStream } from "./spans.ts";

/** A watch with more unread on a stream gets streams of its own, which wait for it. */
const MAX_UNREAD_BYTES = 4 << 20;
/** One slow transaction can stall thousands of watches, whose checks would slow it further. */
const MAX_STALL_CHECKS = 8;

export interface FeedLink {
  readonly budget: BacklogBudget;
  /** How long the watch may stand still without need. */
  readonly restMs: number;
  readonly open: (address: string, store: number) => FeedStream;
  /** A watch cannot advance before it has subscribed all keys, and needs no idle resolved ts. */
  readonly setStarting: (isStarting: boolean) => void;
  /** Once at each position, if no commit awaits a resolved ts and all subscriptions are idle. */
  readonly mayRest: (position: Timestamp) => boolean;
  /** Sleeps without resolved timestamps, until the watch needs one or `signal` is aborted. */
  readonly rest: (position: Timestamp, signal: Signal) => Promise<void>;
  /** Whether the watch may check for a stall now. If not, it is queued until `onTurn`. */
  readonly askTurn: (onTurn: () => void) => boolean;
  /** Ends its check, or takes it out of the queue. */
  readonly endTurn: () => void;
}

export class SharedFeed {
  readonly #ports: Ports;
  readonly #requests: ResolveRequests;
  readonly #budget: BacklogBudget;
  /** By group, store and address. */
  readonly #streams = new Map<string, SharedStream>();
  readonly #checking = new Set<Owner>();
  readonly #waiting = new Map<Owner, () => void>();
  #lastGroup = 0;

  constructor(ports: Ports, budgetBytes: number) {
    this.#budget = new BacklogBudget(ports, budgetBytes);
    this.#ports = ports;
    this.#requests = new ResolveRequests(ports.clock);
  }

  /** While nothing changes, the watch needs a resolved ts every `restMs`. */
  link(restMs: number, bufferBytes: number = Infinity): FeedLink {
    const limitBytes = Math.min(bufferBytes, MAX_UNREAD_BYTES);
    const onOutcome = (commitTs: bigint): void => this.#requests.note(owner, commitTs);
    const owner: Owner = {
      group: 0,
      commitTs: 0n,
      isStarting: true,
      limitBytes,
      members: new Set(),
      onOutcome,
    };
    const { members } = owner;
    let restedAt = 0n;
    return {
      budget: this.#budget,
      restMs,
      open: (address, store) => this.#streamOf(owner.group, address, store).join(owner),
      setStarting: (isStarting) => {
        if (owner.isStarting === isStarting) return;
        owner.isStarting = isStarting;
        for (const member of members) member.deliverDeferred();
      },
      mayRest: (position) =>
        position > restedAt &&
        position >= owner.commitTs &&
        [...members].every(({ mayRest }) => mayRest),
      rest: async (position, signal) => {
        restedAt = position;
        for (const member of members) member.setResting(true);
        await this.#ports.clock.sleep(restMs, signal);
        for (const member of members) member.setResting(false);
      },
      askTurn: (onTurn) => {
        if (this.#checking.size < MAX_STALL_CHECKS) this.#checking.add(owner);
        if (!this.#checking.has(owner)) this.#waiting.set(owner, onTurn);
        return this.#checking.has(owner);
      },
      endTurn: () => this.#endTurn(owner),
    };
  }

  #endTurn(owner: Owner): void {
    this.#waiting.delete(owner);
    if (!this.#checking.delete(owner)) return;
    const [next] = this.#waiting;
    if (next === undefined) return;
    this.#waiting.delete(next[0]);
    this.#checking.add(next[0]);
    next[1]();
  }

  #streamOf(group: number, address: string, store: number): SharedStream {
    const name = `${group}/${store}/${address}`;
    const stream: SharedStream =
      this.#streams.get(name) ??
      new SharedStream(openStream(this.#ports, address), {
        ports: this.#ports,
        newGroup: () => (this.#lastGroup += 1),
        store,
        stopSharing: () => {
          if (this.#streams.get(name) === stream) this.#streams.delete(name);
        },
      });
    this.#streams.set(name, stream);
    return stream;
  }
}
