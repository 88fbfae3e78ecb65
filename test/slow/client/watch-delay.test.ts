/** The rounds that watches request: how soon they deliver, and what they cost. Time is virtual. */
import * as assert from "uvu/assert";
import type { Ports } from "../../../client/core/ports.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import type { ChangeDataRequest } from "../../../engine/protocol/gen/cdcpb.ts";
import { watchDelay } from "../../../scenarios/change-feed.ts";
import { STORE_STEPPED } from "../../../sim/kernel/events.ts";
import { on } from "../../../sim/kernel/run-state.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { send, splitAt } from "../../../sim/workloads/calls.ts";
import { abandonLock } from "../../../sim/workloads/feed/writer.ts";
import { libraryOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: the delay of a watch");

const simulated = new SimulatedCluster("watch-delay", 1, watchDelay.knobs);

/** A watch with a client of its own. `change` may alter what it sends. */
class Observer {
  requests = 0;
  messages = 0;
  /** The events and region ids in all messages, in both directions. */
  items = 0;
  progressEvents = 0;
  /** When each event with changes was delivered. */
  readonly timesMs: number[] = [];
  /** Sends the last request for a round again. */
  repeatRequest: () => void = () => undefined;
  readonly events: ReturnType<TxnClient["watch"]>;

  constructor(ports: Ports, prefix: string, change = (request: ChangeDataRequest) => request) {
    const feed: Ports["transport"]["feed"] = (address) => {
      const stream = ports.transport.feed!(address);
      return {
        send: (request) => {
          if (request.request?.case === "resolve") {
            this.requests += 1;
            this.items += request.request.value.regions.length;
            this.repeatRequest = () => stream.send(change(request));
          }
          stream.send(change(request));
        },
        receive: async () => {
          const answer = await stream.receive();
          this.messages += 1;
          if (answer.ok)
            this.items +=
              answer.reply.events.length + (answer.reply.resolvedTs?.regions.length ?? 0);
          return answer;
        },
        cancel: () => stream.cancel(),
      };
    };
    const client = simulated.clientOf({ ...ports, transport: { ...ports.transport, feed } });
    this.events = client.watch({ prefix, progress: true });
    void this.#read(ports);
  }

  async #read({ clock }: Ports): Promise<void> {
    for await (const { changes } of this.events) {
      if (changes.length === 0) this.progressEvents += 1;
      else this.timesMs.push(clock.nowMs());
    }
  }
}

const sleep = ({ clock }: Ports, ms: number): Promise<void> => clock.sleep(ms, undefined);

test("an event follows its put at once, and other consumers get no further messages", () =>
  simulated.run(async (txn, ports) => {
    await splitAt(libraryOf(simulated.world, ports).cluster, "a/5");
    const [prompt, idle] = [new Observer(ports, "a/"), new Observer(ports, "b/")];
    // An older store ignores this field, and an older client does not set it.
    const old = new Observer(ports, "a/", (request) => ({ ...request, sendsResolve: false }));
    await sleep(ports, 3000);
    idle.messages = prompt.progressEvents = 0;
    for (let i = 0; i < 30; i++) {
      await txn.put(`a/${i % 10}`, "v");
      await sleep(ports, 15);
      assert.is(prompt.timesMs.length, i + 1);
    }
    await sleep(ports, 1100);
    assert.equal([prompt.requests, idle.requests, old.requests], [30, 0, 0]);
    assert.is(old.timesMs.length, 30);
    for (const count of [idle.messages, prompt.progressEvents, new Set(old.timesMs).size])
      assert.ok(count <= 3, `${count} is more than the periodic rounds explain`);
    for (const { events } of [prompt, idle, old]) await events.return();
  }));

test("an event waits for an earlier lock without further requests, and follows its rollback", () =>
  simulated.run(async (txn, ports) => {
    const library = libraryOf(simulated.world, ports);
    const observer = new Observer(ports, "a/");
    await sleep(ports, 100);
    await abandonLock(library, "a/", "1");
    await txn.put("a/0", "v");
    await sleep(ports, 300);
    assert.equal([observer.timesMs.length, observer.requests], [0, 1]);
    const key = Key("a/abandoned/1");
    const { info } = await send(library.cluster, key, "MvccGetByKey", { key });
    const fields = { keys: [key], startVersion: info!.lock!.startTs };
    await send(library.cluster, key, "KvBatchRollback", fields);
    await sleep(ports, 15);
    assert.is(observer.timesMs.length, 1);
    await observer.events.return();
  }));

test("under load one round serves many commits", () =>
  simulated.run(async (txn, ports) => {
    const observer = new Observer(ports, "c/");
    await sleep(ports, 100);
    const puts: Promise<unknown>[] = [];
    for (let i = 0; i < 400; i++, await sleep(ports, 2)) puts.push(txn.put(`c/${i}`, "v"));
    await Promise.all(puts);
    await sleep(ports, 200);
    const { requests, timesMs } = observer;
    const delivered = timesMs.length;
    await sleep(ports, 1100);
    assert.ok(delivered > 200 && delivered === timesMs.length, `${delivered} events`);
    assert.ok(requests < 20, `${requests} requests`);
    await observer.events.return();
  }));

test("a store bounds the rate of rounds, and passes no commit in flight or in the future", () =>
  simulated.run(async (txn, ports) => {
    const observer = new Observer(ports, "d/", (given) => {
      if (given.request?.case !== "resolve") return given;
      const { regions, all } = given.request.value;
      const value = { regions: [...regions, 999], all, ts: 2n ** 64n - 1n };
      return { ...given, request: { case: "resolve", value } };
    });
    await sleep(ports, 100);
    await txn.put("d/1", "v");
    let draws = 0;
    on(simulated.world, STORE_STEPPED, (_, { effects }) => {
      for (const one of effects)
        if (one.type === "ask_placement" && one.call.method === "Tso") draws += 1;
    });
    const write = async (): Promise<void> => {
      for (let i = 0; i < 40; i++) await txn.put("d/1", "v");
    };
    const writing = write();
    for (let i = 0; i < 500; i++, await sleep(ports, 1)) observer.repeatRequest();
    await writing;
    assert.ok(draws > 50 && draws < 160, `${draws} timestamps were drawn`);
    await txn.put("d/2", "v");
    await sleep(ports, 100);
    assert.is(observer.timesMs.length, 42);
    await observer.events.return();
  }));

test("a commit costs a wide watch nothing in its other regions, and is delivered at once", () =>
  simulated.run(async (txn, ports) => {
    const [regions, commits] = [40, 40];
    const { cluster } = libraryOf(simulated.world, ports);
    for (let i = 1; i < regions; i++) await splitAt(cluster, `e/${10 + i}`);
    const observer = new Observer(ports, "e/");
    await sleep(ports, 4000);
    observer.items = 0;
    for (let i = 0; i < commits; i++) {
      await txn.put("e/20", "v");
      await sleep(ports, 15);
      assert.is(observer.timesMs.length, i + 1);
    }
    // Two periodic rounds may fall into this time.
    assert.ok(observer.items <= 4 * commits + 2 * regions, `${observer.items} items`);
    await observer.events.return();
  }));

test.run();
