/** Short loads with an exact outcome. Every seed has each of them, after its drawn stories. */
import { CommandPri } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import { ReplyGate } from "../../../engine/service/admission/reply-gate.ts";
import { type CallSpec, mutations } from "./model.ts";
import { GET, started, type STORIES } from "./stories.ts";

type Story = (typeof STORIES)[string];
const LARGE: CallSpec = { method: "KvPrewrite", fields: { mutations: mutations(64) } };
const LOCK: CallSpec = { method: "KvPessimisticLock", fields: { returnValues: true } };

/** So many of six large writes start in the turn after these requests of another connection. */
const writesBeside =
  (count: number, ...others: readonly CallSpec[]): Story =>
  ({ store, queues: [queue], other, expect }) => {
    for (const spec of others) store.send(other, spec);
    store.admission.turn();
    const [writes, get] = [store.burst(queue!, LARGE, 6), store.send(queue!, GET)];
    store.run(1);
    expect(
      started(writes) === count && get.ticket !== undefined,
      `${started(writes)} large writes start`,
    );
  };

/** A client stops reading its replies, and is not told when others return the room. */
const withoutRoom =
  (isStore: boolean): Story =>
  ({ store, expect, mustServe }) => {
    let replyBytes = 1;
    const channel = { outbox: { room: 0, unsentBytes: 1 << 20 }, resume: () => queue.resume() };
    const gate = new ReplyGate(channel, store.timers, () => replyBytes);
    const queue = new AdmissionQueue(isStore ? store : { ask: store.ask.bind(store) }, gate, 4);
    const calls = [...store.burst(queue, GET, 6), store.send(queue, { method: "RawPut" })];
    const expectStarts = (count: number, when: string): void => {
      store.run(600);
      expect(store.starts === count, `${store.starts} calls have started ${when}, not ${count}`);
    };
    expectStarts(1, "without room");
    expect(
      queue.size === 4 && queue.isFull && store.timers.pending.size === 1,
      "a queue has no bound",
    );
    channel.outbox.unsentBytes = 0;
    expectStarts(5, "in the reserve");
    replyBytes = 1 << 17;
    calls.push(store.send(queue, GET), store.send(queue, LOCK));
    expectStarts(6, "after a reply that was too large");
    calls.push(store.send(queue, { ...GET, context: { priority: CommandPri.High } }));
    expectStarts(7, "with the first read of another flow");
    channel.outbox.room = 1 << 20;
    expectStarts(10, "with room");
    const burst = store.burst(queue, GET, 50);
    expect(queue.isFull !== isStore, "only a store reads on while requests wait");
    mustServe([...calls.toSpliced(4, 2), ...burst.slice(0, isStore ? 50 : 12)], "with room");
  };

export const CASES: Readonly<Record<string, Story>> = {
  "large writes alone": writesBeside(6),
  "large writes beside a get": writesBeside(3, GET),
  "large writes beside another load": writesBeside(6, LARGE, GET),
  "large writes beside many gets": writesBeside(6, ...Array<CallSpec>(110).fill(GET)),
  "no room on a store": withoutRoom(true),
  "no room on a member": withoutRoom(false),
  "callers that leave without a deadline"({ store, other, expect }) {
    const shutdown = { signalAgeMs: 200_000 };
    for (let i = 0; i < 100; i++, store.offer([other], GET, 2, 10)) {
      store.send(other, { ...GET, timeoutMs: 20 });
      store.send(other, { ...GET, signalMs: 100, context: shutdown });
    }
    const tickets = store.calls.flatMap(({ ticket }) => ticket ?? []);
    const isInOrder = tickets.every((ticket, i) => ticket === i + 1);
    expect(isInOrder && store.admission.statistics().refused.overload === 0, "an overload begins");
  },
  "hidden deadlines without probes"({ store, queues, other, expect }) {
    const calls = store.burst(other, { ...GET, hiddenMs: Infinity }, 2 * store.capacity(GET));
    store.offer(queues, GET, 0.1, 3000);
    calls.push(...store.offer(queues, { ...LARGE, hiddenMs: Infinity }, 2, 1500));
    expect(!calls.some(({ probe }) => probe), "a burst or a large write is probed");
  },
};
