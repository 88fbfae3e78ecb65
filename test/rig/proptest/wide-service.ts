/**
 * A service with 30 lines that write, which are called with very uneven frequency and in several
 * styles. Its relay deletes a message from the outbox before or after it sends it.
 */
import { runInThisContext } from "node:vm";
import {
  ClientError,
  codecs,
  collection,
  type SimulatedProcess,
  type Simulation,
} from "rutile/sim";

type Handler = (process: SimulatedProcess, id: string) => Promise<unknown>;

const HANDLERS = 28;
const REQUESTS = 60;

const STYLES = [
  "({ txn }, id) => txn.put(`plain/${id}`, 'x')",
  "({ raw }, id) => raw.put(`raw/${id}`, 'x')",
  "async ({ txn }, id) => void (await inTransaction(txn, (t) => t.put(`wrapped/${id}`, 'x')))",
  "async ({ txn }, id) => void (await notes.put(txn, [id], 1))",
];

const notes = collection("notes", { key: ["string"], value: codecs.json() });
const outbox = collection("outbox", { key: ["string"], value: codecs.json() });

const handlers = (
  runInThisContext(
    `(notes, inTransaction) => [
    ${Array.from({ length: HANDLERS }, (_, i) => STYLES[i % STYLES.length]).join(",\n")}]`,
    { filename: "/service/handlers.js" },
  ) as (...given: unknown[]) => readonly Handler[]
)(notes, async (txn: SimulatedProcess["txn"], body: () => Promise<void>) => {
  await Promise.resolve();
  return await txn.transaction(body);
});

function mayFail(error: unknown): void {
  if (!(error instanceof ClientError)) throw error;
}

export const wideService =
  (deletesFirst: boolean) =>
  async (sim: Simulation): Promise<void> => {
    const [accepted, sent] = [new Set<string>(), new Set<string>()];
    let requests = 0;
    const isOpen = (): boolean => requests < REQUESTS;
    const serve = async (p: SimulatedProcess): Promise<void> => {
      while (isOpen()) {
        const id = String((requests += 1));
        const order = async (): Promise<void> => {
          await outbox.put(p.txn, [id], 1);
          accepted.add(id);
        };
        // The first handler gets a fifth of the requests, and the last about one in 100.
        const handler = handlers[Math.floor((HANDLERS + 1) ** p.random()) - 1]!;
        await (requests % 20 === 10 ? order() : handler(p, id)).catch(mayFail);
        await p.sleep(200);
      }
    };
    const relay = async ({ txn }: SimulatedProcess): Promise<void> => {
      for await (const { key } of outbox.scan(txn)) {
        if (!deletesFirst) sent.add(key[0]);
        await outbox.delete(txn, key);
        sent.add(key[0]);
      }
    };
    const poll = async (p: SimulatedProcess): Promise<void> => {
      for (; isOpen(); await p.sleep(1000)) await relay(p).catch(mayFail);
    };
    const all = Promise.all([serve, serve, poll].map((one) => sim.process(one, { restart: true })));
    await Promise.race([all, sim.sleep(30_000)]);
    requests = REQUESTS;
    await sim.heal();
    await all;
    await relay(sim);
    for (const id of accepted) if (!sent.has(id)) throw new Error(`message ${id} is lost`);
  };
