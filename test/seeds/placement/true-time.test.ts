/**
 * Values expire by timestamps, so these must never gain on true time. Generated runs have slow
 * disks, restarts with other window lengths, stopped members, and one wrong clock of three.
 */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { isLeader } from "../../../engine/placement/index.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, type Cluster } from "../../rig/placement/cluster.ts";
import { withExpiry } from "../../rig/placement/clock-kit.ts";

const test = suite("placement/true time");

type Event =
  | { readonly type: "slow"; readonly syncMs: number }
  | { readonly type: "shift"; readonly ms: number }
  /** All running members stop, and those in `starts` (a bit each) start after `downMs`. */
  | {
      readonly type: "outage";
      readonly downMs: number;
      readonly starts: number;
      readonly windowMs: number;
      readonly shiftMs: number | undefined;
    }
  | { readonly type: "stop leader" }
  | { readonly type: "start all" };

const anyError = fc.constantFrom(0, -3_600_000, 3_600_000, -8000, 8000, -2500, 2500);
const anyEvent: fc.Arbitrary<Event> = fc.oneof(
  fc.record({ type: fc.constant("slow" as const), syncMs: fc.constantFrom(1500, 4000) }),
  fc.record({ type: fc.constant("shift" as const), ms: anyError }),
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constant("outage" as const),
      downMs: fc.constantFrom(0, 3000, 20_000),
      starts: fc.constantFrom(0b111, 0b011, 0b101, 0b110),
      windowMs: fc.constantFrom(1000, 1000, 200, 9000),
      shiftMs: fc.option(anyError, { nil: undefined }),
    }),
  },
  fc.record({ type: fc.constantFrom("stop leader" as const, "start all" as const) }),
);

/** Asks whoever leads for timestamps, and notes how far each is ahead of true time. */
class Observer {
  readonly leadsMs: number[] = [];
  readonly #cluster: Cluster;
  readonly #request: Parameters<typeof Cluster.prototype.send<"Tso">>[2];
  readonly #epochMs: number;
  #tickets: number[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#request = { header: cluster.header(), count: 1, dcLocation: "" };
    this.#epochMs = cluster.clock(cluster.node(1)).wallMs - cluster.nowMs;
  }

  /** The disks finish their writes once in `syncMs`. */
  run(ms: number, syncMs = 5): void {
    const cluster = this.#cluster;
    for (let at = 0; at < ms; at += 5) {
      for (const node of cluster.nodes) {
        node.isDiskStalled = at % syncMs !== 0;
        if (at % 250 === 0 && node.state !== undefined && isLeader(node.state))
          this.#tickets.push(cluster.send(node.id, "Tso", this.#request));
      }
      cluster.run(5);
      this.#tickets = this.#tickets.filter((ticket) => {
        const answer = cluster.answers.get(ticket);
        if (answer?.type === "reply" && answer.reply.method === "Tso") {
          const { physical } = answer.reply.response.timestamp!;
          this.leadsMs.push(physical - this.#epochMs - cluster.nowMs);
        }
        return answer === undefined;
      });
    }
  }

  /** Until a timestamp is granted, and a little longer. */
  awaitGrant(): void {
    const count = this.leadsMs.length;
    for (let waitedMs = 0; this.leadsMs.length === count; waitedMs += 250) {
      assert.ok(waitedMs < 100_000, "timestamps are granted again");
      this.run(250);
    }
    this.run(1250);
  }
}

function leadsOf(size: number, wrong: number, events: Event[]): number[] {
  const cluster = withExpiry(bootstrapped(size));
  const observer = new Observer(cluster);
  const shift = (ms: number | undefined): void => {
    if (wrong > 0 && ms !== undefined) cluster.node(wrong).wallOffsetMs = ms;
  };
  const startAll = (): void => {
    for (const { id, state } of cluster.nodes) if (state === undefined) cluster.start(id);
  };
  observer.awaitGrant();
  for (const event of [...events, { type: "start all" } as const]) {
    if (event.type === "slow") observer.run(5 * event.syncMs, event.syncMs);
    else if (event.type === "shift") shift(event.ms);
    else if (event.type === "start all") startAll();
    else if (event.type === "stop leader") {
      const leader = cluster.leader();
      startAll();
      cluster.crash(leader, "process");
      if (size === 1) startAll();
    } else {
      for (const { id, state } of cluster.nodes) if (state) cluster.crash(id, "process");
      shift(event.shiftMs);
      cluster.nowMs += event.downMs;
      for (const { id } of cluster.nodes) {
        cluster.settings.set(id, { windowMs: event.windowMs });
        if (size === 1 || event.starts & (1 << (id - 1))) cluster.start(id);
      }
    }
    observer.awaitGrant();
  }
  return observer.leadsMs;
}

const anyEvents = fc.array(anyEvent, { minLength: 2, maxLength: 5 });
const numRuns = 10;

test("with right clocks, timestamps stay within a second of true time ", async () => {
  const property = fc.property(
    fc.constantFrom(1, 3),

    anyEvents,
    (size, events) => {
      const errorMs = Math.max(...leadsOf(size, 0, events).map(Math.abs));
      assert.ok(errorMs <= 1000, `a timestamp is wrong by ${errorMs} ms`);
    },
  );
  await fc.assert(property, { numRuns });
});

test("with one wrong clock of three, timestamps never gain on true time", async () => {
  const property = fc.property(fc.constantFrom(1, 2, 3), anyEvents, (wrong, events) => {
    let leastMs = Infinity;
    for (const leadMs of leadsOf(3, wrong, events)) {
      leastMs = Math.min(leastMs, leadMs);
      assert.ok(leadMs - leastMs <= 1050, `a value can end ${leadMs - leastMs} ms early`);
    }
  });
  await fc.assert(property, { numRuns });
});

test.run();
