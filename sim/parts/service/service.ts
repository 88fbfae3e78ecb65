/** The request path alone: clients, links and a node whose store answers when a step says so. */
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { ChangeDataRequest } from "../../../engine/protocol/gen/cdcpb.ts";
import { CHANGE_DATA_SERVICE } from "../../../engine/protocol/services.ts";
import { INTERNAL, RESOURCE_EXHAUSTED, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import type { ClientStream } from "../../../engine/service/rpc.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { below, MEDIAN, pick, type Random, shuffled } from "../../base/random.ts";
import { queueSize } from "../../kernel/event-queue.ts";
import { runUntil } from "../../kernel/loop.ts";
import type { World } from "../../kernel/world.ts";
import type { PartRun } from "../part.ts";
import { drawCall, drawRange, keysIn, METHODS } from "./calls.ts";
import { Client } from "./client.ts";
import { NAMES } from "./grants.ts";
import { Node, userOf } from "./node.ts";

const FEED = { name: "EventFeedV2", method: CHANGE_DATA_SERVICE.methods.EventFeedV2 };
const REVOCATION_US = 251_000;
const ROOT = NAMES.length - 1;
const ALL_ROOM = 16 << 20;

const WEIGHTS = Object.entries({
  call: 25,
  answer: 30,
  abort: 6,
  subscribe: 4,
  changeGrants: 8,
  grantMuch: 1,
  confirmPolicy: 2,
  delay: 4,
  takeRoom: 2,
  reset: 3,
  disconnect: 1,
  close: 1,
  wait: 2,
  settle: 1,
}).map(([name, weight]) => [weight, name] as const);

/** Returns what it did. */
type Action = (random: Random, client: Client) => string | number | Promise<string> | void;

export function servicePart(world: World): PartRun {
  const node = new Node(world);
  const clients = ["ann", "bob", "embedded"].map((name, i) => new Client(node, name, i));
  const links = [...clients.map(({ link }) => link), node.proxy];
  const feeds = new Map<number, ClientStream<unknown>>();
  let calls = 0;
  node.grants.grantMuch();

  function checkAll(): void {
    for (const link of links) link.checkQueue();
    for (const { rpc, asked } of node.running)
      if (rpc.ended) node.check(false, "runs on after its end", asked);
    for (const one of node.subscriptions) {
      if (one.rpc.ended) node.subscriptions.delete(one);
      const isFine = one.rpc.ended || node.grants.allows(userOf(one.rpc), one.need);
      one.deniedUs = isFine ? Infinity : Math.min(one.deniedUs, world.timeUs);
      node.check(world.timeUs - one.deniedUs <= REVOCATION_US, "a stream outlives its right");
    }
  }

  async function answerUntil(isOver: () => boolean, problem: string): Promise<void> {
    for (let ms = 1, turns = 0; ms < 4000 && turns < 10_000 && !isOver(); turns++) {
      ms = node.running.size > 0 ? 1 : 2 * ms;
      for (const running of node.running) node.answer(running);
      await runUntil(world, world.timeUs + 1000 * ms);
      checkAll();
    }
    node.check(isOver(), problem);
  }

  /** Ends all calls. Nothing may be left of them, and each link must admit a new one at once. */
  async function settle(random: Random): Promise<string> {
    const drains = below(random, 2) === 0;
    await answerUntil(() => clients.every(({ pending }) => pending.size === 0), "a call hangs");
    node.grants.isCurrent = false;
    await answerUntil(() => {
      if (drains) for (const rpc of links.flatMap((link) => [...link.calls.keys()])) rpc.drain();
      else for (const { commands } of clients) commands.close();
      return node.running.size === 0 && links.every((one) => one.calls.size + one.queue.size === 0);
    }, "a stream or a queue outlives its calls");
    await answerUntil(() => queueSize(world.queue) === 0, "a timer outlives all calls");
    node.grants.isCurrent = true;
    for (const client of clients) {
      const probe = drawCall(MEDIAN, ++calls, "KvGet");
      client.call(probe, 1000, ROOT);
      await runUntil(world, client.link.busyUntilUs.up);
      node.check(probe.runs === 1, "is not admitted by an idle node", probe);
    }
    return drains ? "by draining" : "by closing";
  }

  const actions: Record<string, Action> = {
    call(random, client) {
      const count = pick(random, [1, 1, 1, 2, 2, 3, 3, 5, 10, below(random, 20) > 0 ? 20 : 200]);
      const only = pick(random, [undefined, undefined, "KvGet", pick(random, METHODS).method]);
      for (let i = 0; i < count; i++)
        client.call(drawCall(random, ++calls, only), pick(random, [1, 20, 300, 1000, 1000]));
      return `${calls - count + 1} to ${calls}`;
    },
    answer(random) {
      const chosen = shuffled(random, [...node.running]).slice(0, pick(random, [1, 3, 10, 200]));
      const taken = pick(random, [0, 0, 0, ALL_ROOM]);
      for (const link of links) link.occupy(taken);
      for (const running of chosen) if (node.running.has(running)) node.answer(running, random);
      for (const link of links) link.occupy(-taken);
      return chosen.map(({ asked }) => asked.id).join();
    },
    abort(random, { pending }) {
      const chosen = shuffled(random, [...pending]).slice(0, pick(random, [1, 1, 5, 200]));
      for (const [asked, signal] of chosen) {
        signal.abort();
        node.check(!pending.has(asked), "goes on after its abort", asked);
      }
      return chosen.map(([{ id }]) => id).join();
    },
    subscribe(random) {
      const [caller, range] = [below(random, ROOT), drawRange(random, false)];
      const [startKey, endKey] = [encodeKey(range.start), range.end && encodeKey(range.end)];
      const request = ChangeDataRequest.make({ startKey, endKey });
      const need = { right: "read", isRaw: false, keys: keysIn(false, range) } as const;
      // Most are allowed, since a denial ends the stream.
      if (!node.grants.allows(NAMES[caller]!, need) && below(random, 8) > 0) return "nothing";
      node.needs.set(request, need);
      const events = { message: () => undefined, ended: () => feeds.delete(caller) };
      feeds.set(caller, feeds.get(caller) ?? links[caller]!.open({ ...FEED, caller }, events));
      feeds.get(caller)!.send(request);
      return `${NAMES[caller]} ${JSON.stringify(range)}`;
    },
    changeGrants: (random) => node.grants.change(random),
    grantMuch: () => node.grants.grantMuch(),
    confirmPolicy: (random) => String((node.grants.isCurrent = below(random, 8) > 0)),
    delay(random) {
      const { busyUntilUs } = pick(random, links);
      const [direction, ms] = [pick(random, ["up", "down", "down"] as const), below(random, 300)];
      busyUntilUs[direction] = Math.max(busyUntilUs[direction], world.timeUs + 1000 * ms);
      return `${direction} by ${ms} ms`;
    },
    // Other connections use up the server's budget. This one is not told when they return it.
    takeRoom(random) {
      const [link, ms] = [pick(random, links), below(random, 300)];
      link.occupy(ALL_ROOM);
      node.timers.set(ms, () => link.occupy(-ALL_ROOM));
      return `for ${ms} ms`;
    },
    reset(random) {
      const code = pick(random, [INTERNAL, RESOURCE_EXHAUSTED, UNAVAILABLE, "drain"] as const);
      for (const rpc of pick(random, links).calls.keys()) {
        if (code === "drain") rpc.drain();
        else if (rpc.header.name === "BatchCommands") rpc.abort(code, "the stream was reset");
      }
      return code;
    },
    disconnect: (random) => [...pick(random, links).calls.values()].map((cut) => cut()).length,
    close: (_, { commands }) => commands.close(),
    wait: () => runUntil(world, world.timeUs + 300_000).then(() => "300 ms"),
    settle,
  };

  return {
    steps: 1000,
    meanGapUs: 2000,
    async step(random) {
      const [kind, index] = [pickNamed(random, "kind", WEIGHTS), below(random, clients.length)];
      const text = (await actions[kind]!(random, clients[index]!)) ?? "";
      checkAll();
      return [kind, `${text} (client ${index}, ${node.running.size} running)`];
    },
    finish: async () => {
      await settle(MEDIAN);
    },
  };
}
