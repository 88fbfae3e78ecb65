/** Stores and clients that were started with the first member's address follow it to its heir. */
import { setImmediate as drain } from "node:timers/promises";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { PeerId } from "../../../engine/base/ids.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { LeaderClient } from "../../../client/core/pd/leader-client.ts";
import { LeaderFinder } from "../../../client/core/pd/leader-finder.ts";
import type { Answer, Ports } from "../../../client/core/ports.ts";
import { membersOf } from "../../../engine/placement/index.ts";
import { recordAddress } from "../../../engine/placement/moved-members.ts";
import { turnOf } from "../../../engine/placement/turn.ts";
import type { PdCall, PdReply } from "../../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { suite } from "../../harness.ts";
import { Cluster } from "../../rig/placement/cluster.ts";

const test = suite("placement/new members");

/** Member 1 has founded the cluster alone, and member 2 has not started yet. */
function founded(): Cluster {
  const cluster = new Cluster(2, 1);
  const { members } = cluster.config(1);
  cluster.settings.set(1, { members: members.slice(0, 1) });
  cluster.settings.set(2, { members: members.slice(1), joins: true });
  for (const id of [1, 2]) cluster.wipe(id);
  cluster.start(1);
  cluster.call("AllocID", { count: 1 });
  return cluster;
}

/** Runs the cluster, a store that calls PD every 3 s, and an idle client. */
class Site {
  readonly cluster: Cluster;
  storeWasAnswered = false;
  readonly finder: LeaderFinder;
  readonly ports: Ports;
  #waiting: (() => boolean)[] = [];

  constructor() {
    this.cluster = founded();
    const { cluster } = this;
    const nowMs = (): number => cluster.nowMs;
    const after = (ms: number, run: () => void): void => {
      const dueMs = nowMs() + ms;
      this.#waiting.push(() => nowMs() >= dueMs && (run(), true));
    };
    const repeat = (ms: number, run: () => void): void => after(ms, () => (run(), repeat(ms, run)));
    const store = new LeaderClient(
      { nowMs, after, call: (to, call, _, done) => this.#call(to, call, done), log() {} },
      ["pd-1:2379"],
    );
    const call = { method: "AllocID", request: { header: cluster.header(), count: 1 } } as const;
    repeat(3000, () => store.call(call, (reply) => (this.storeWasAnswered = reply !== undefined)));
    const pd = (to: string, one: PdCall): Promise<Answer<PdReply>> =>
      new Promise((resolve) => this.#call(to, one, resolve));
    const sleep = (ms: number): Promise<void> => new Promise((resolve) => after(ms, resolve));
    const parts = { transport: { pd, repeat }, clock: { nowMs, sleep }, random: () => 0.5 };
    this.ports = parts as unknown as Ports;
    this.finder = new LeaderFinder(this.ports, ["pd-1:2379"]);
  }

  #call(endpoint: string, { method, request }: PdCall, done: (a: Answer<PdReply>) => void): void {
    const { cluster } = this;
    const id = Number(endpoint[3]);
    const ticket =
      cluster.node(id).state && cluster.send(id, method as "AllocID", request as never);
    this.#waiting.push(() => {
      const answer = cluster.answers.get(ticket ?? 0);
      if (answer?.type === "reply") done({ ok: true, reply: answer.reply as PdReply });
      else if (answer === undefined && cluster.node(id).state !== undefined) return false;
      else done({ ok: false, reason: "refused", code: UNAVAILABLE, message: "unavailable" });
      return true;
    });
  }

  async until(isDone: () => boolean): Promise<void> {
    for (const endMs = this.cluster.nowMs + 30_000; !isDone(); await drain()) {
      assert.ok(this.cluster.nowMs < endMs, "what was waited for did not come");
      this.cluster.run(25);
      const waiting = this.#waiting.splice(0).filter((isOver) => !isOver());
      this.#waiting.push(...waiting);
    }
  }

  run(ms: number): Promise<void> {
    const endMs = this.cluster.nowMs + ms;
    return this.until(() => this.cluster.nowMs >= endMs);
  }

  async find(): Promise<string> {
    let found: string | undefined;
    const finding = this.finder.find(new Backoff(this.ports, 5000, undefined));
    void finding.catch(String).then((text) => (found = text));
    await this.until(() => found !== undefined);
    return found!;
  }

  async join(): Promise<void> {
    const { cluster } = this;
    const state = cluster.stateOf(1);
    cluster.start(2);
    const members = membersOf(state);
    cluster.node(2).inputs.push({ type: "discovered", members });
    await this.until(() => cluster.stateOf(2).catalog.peers[1]?.role === "voter");
  }

  /** Orders the removal of member 1. The result reads the answer. */
  remove(leader: number, ticket: number): () => string | undefined {
    const order = { type: "remove_member", member: PeerId(1), running: true } as const;
    this.cluster.node(leader).inputs.push({ type: "admin", ticket: ticket as never, order });
    return () => {
      const answer = this.cluster.answers.get(ticket);
      return answer?.type === "admin_done" ? answer.message : undefined;
    };
  }
}

test("stores and clients find a new member, however soon the old one is removed and stopped", async () => {
  const anyMs = fc.integer({ min: 0, max: 12 }).map((seconds) => seconds * 900);
  const property = fc.property(anyMs, anyMs, fc.boolean(), async (joinMs, waitMs, leads) => {
    const site = new Site();
    const { cluster } = site;
    assert.is(await site.find(), "pd-1:2379");
    await site.run(joinMs);
    await site.join();
    if (leads) {
      cluster.order(1, { type: "transfer_leadership", to: PeerId(2) });
      await site.until(() => cluster.stateOf(2).leadership?.ready === true);
    }
    await site.run(waitMs);
    const orderedMs = cluster.nowMs;
    const answer = site.remove(leads ? 2 : 1, 1e6);
    await site.until(() => answer() !== undefined);
    assert.is(answer(), "");
    assert.ok(cluster.nowMs - orderedMs <= Math.max(0, 8000 - waitMs) + 300, "no longer wait");
    cluster.crash(1);
    site.storeWasAnswered = false;
    await site.run(8000);
    assert.ok(site.storeWasAnswered, "the store has found the new member");
    assert.is(await site.find(), "pd-2:2379");
  });
  await fc.assert(property, {
    numRuns: 12,
    examples: [[3600, 0, true]],
  });
});

test("one removal waits at a time, and it is refused when its leader steps down", async () => {
  const site = new Site();
  await site.join();
  const [first, second] = [site.remove(1, 1e6), site.remove(1, 1e6 + 1)];
  await site.run(1000);
  assert.equal([first(), second()], [undefined, "another membership change is in progress"]);
  site.cluster.order(1, { type: "transfer_leadership", to: PeerId(2) });
  await site.run(10_000);
  assert.is(first(), "not leader");
  assert.is(site.cluster.stateOf(2).catalog.peers[0]?.role, "voter");
});

test("all catalogs record the URLs of members that move, whichever leads", async () => {
  const site = new Site();
  const { cluster } = site;
  await site.join();
  const before = membersOf(cluster.stateOf(1));
  const moved = before.map((one) => ({
    ...one,
    peerUrls: [`http://new-${one.id}:1`],
    clientUrls: [`http://new-${one.id}:2`],
  }));
  for (const one of moved) cluster.settings.set(one.id, { members: [one], joins: one.id === 2 });
  const restart = (): void => {
    for (const id of [1, 2]) cluster.crash(id);
    for (const id of [1, 2]) cluster.start(id);
    cluster.run(6000);
  };
  restart();
  cluster.isolated.add(1);
  restart();
  const known = [membersOf(cluster.stateOf(2))[0], membersOf(cluster.stateOf(1))[1]];
  assert.equal(known, moved);
});

test("after any moves and restarts, each catalog has each member's last URLs", async () => {
  const anyRestart = fc.record({
    id: fc.constantFrom(1, 2),
    host: fc.constantFrom("a", "b", "c"),
    thenMs: fc.constantFrom(0, 100, 1500, 4000),
  });
  const property = fc.property(fc.array(anyRestart, { maxLength: 6 }), async (restarts) => {
    const site = new Site();
    const { cluster } = site;
    await site.join();
    const members = [...membersOf(cluster.stateOf(1))];
    for (const { id, host, thenMs } of restarts) {
      const url = `http://${host}-${id}`;
      const moved = { ...members[id - 1]!, peerUrls: [`${url}:1`], clientUrls: [`${url}:2`] };
      members[id - 1] = moved;
      cluster.settings.set(id, { members: [moved], joins: id === 2 });
      cluster.crash(id);
      cluster.start(id);
      cluster.run(thenMs);
    }
    cluster.run(10_000);
    for (const id of [1, 2]) {
      const recorded = cluster.stateOf(id).catalog.peers.map(({ address }) => address?.peerUrls);
      assert.equal(
        recorded,
        members.map(({ peerUrls }) => peerUrls),
      );
    }
  });
  await fc.assert(property, { numRuns: 15 });
});

test("another directory cannot move a member", async () => {
  const site = new Site();
  const { cluster } = site;
  await site.join();
  const { catalog, directory } = cluster.stateOf(2);
  const address = { ...catalog.peers[1]!.address!, peerUrls: ["http://other:1"] };
  const proposals = [directory + 1, directory].map((number) => {
    const turn = turnOf(cluster.stateOf(1), cluster.clock(cluster.node(1)));
    recordAddress(turn, PeerId(2), number, address);
    return turn.proposals.length;
  });
  assert.equal(proposals, [0, 1]);
});

test.run();
