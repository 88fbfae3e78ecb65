/** Customers hold seats and then pay or cancel. A sweeper cancels holds that are too old. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { codecs, subspace, type Transaction, type TxnClient } from "../../../client/index.ts";
import { arbitraryScenario } from "../../../proptest/arbitrary.ts";
import { simulate, type SimulatedProcess } from "../../../proptest/index.ts";
import { type Application, application, finish, list, mayFail, retry } from "./application.ts";

const BUGS = [
  {
    id: "checked-before-transaction",
    description: "Free seats are chosen before the transaction that takes them.",
    source: "https://github.com/LibreBooking/librebooking/issues/147",
  },
  {
    id: "tickets-kept-on-retry",
    description: "The list of tickets keeps the seats of a run that did not commit.",
    source: "https://github.com/juju/juju/pull/22562",
  },
  {
    id: "cancelled-twice",
    description: "A cancellation reads the booking before it takes its locks.",
    source: "https://github.com/pass-culture/pass-culture-api/pull/2458",
  },
  {
    id: "late-confirmation",
    description: "A payment confirms a booking that the sweeper has cancelled meanwhile.",
    source: "https://github.com/hoangdaochuz/booking/issues/43",
  },
] as const;
type BugId = (typeof BUGS)[number]["id"] | undefined;

interface Booking {
  readonly state: "held" | "paid" | "cancelled";
  readonly seats: readonly number[];
  readonly untilMs: number;
}

const HALL = Array.from({ length: 20 }, (_, seat) => seat);
const HOLD_MS = 3000;
const seats = subspace("seats", { key: ["integer"], value: codecs.text });
const bookings = subspace("bookings", { key: ["string"], value: codecs.json<Booking>() });
const taken = subspace("taken", { key: ["string"], value: codecs.json<number>() });

async function freeSeats(from: Transaction | TxnClient): Promise<number[]> {
  const holders = await seats.batchGet(
    from,
    HALL.map((seat): [number] => [seat]),
  );
  return HALL.filter((seat) => holders[seat] === undefined);
}

async function hold(
  { txn, nowMs }: SimulatedProcess,
  id: string,
  count: number,
  bug: BugId,
): Promise<boolean> {
  const early = bug === "checked-before-transaction" ? await freeSeats(txn) : undefined;
  let tickets: number[] = [];
  return txn.transaction(async (t) => {
    if (bug !== "tickets-kept-on-retry") tickets = [];
    const free = early ?? (await freeSeats(t));
    if (free.length < count) return false;
    for (const seat of free.slice(0, count)) {
      await seats.put(t, [seat], id);
      tickets.push(seat);
    }
    await taken.put(t, ["hall"], ((await taken.get(t, ["hall"])) ?? 0) + count);
    await bookings.put(t, [id], { state: "held", seats: tickets, untilMs: nowMs() + HOLD_MS });
    return true;
  });
}

const confirm = (txn: TxnClient, id: string, bug: BugId): Promise<void> =>
  txn.transaction(async (t) => {
    const found = await bookings.get(t, [id]);
    if (found === undefined || (found.state !== "held" && bug !== "late-confirmation")) return;
    await bookings.put(t, [id], { ...found, state: "paid" });
  });

async function cancel(txn: TxnClient, id: string, bug: BugId): Promise<void> {
  const early = bug === "cancelled-twice" ? await bookings.get(txn, [id]) : undefined;
  await txn.transaction(
    async (t) => {
      const count = (await taken.getForUpdate(t, ["hall"])) ?? 0;
      const found = early ?? (await bookings.getForUpdate(t, [id]));
      if (found?.state !== "held") return;
      for (const seat of found.seats) await seats.delete(t, [seat]);
      await taken.put(t, ["hall"], count - found.seats.length);
      await bookings.put(t, [id], { ...found, state: "cancelled" });
    },
    { pessimistic: true },
  );
}

async function sweep({ txn, nowMs }: SimulatedProcess, bug: BugId): Promise<void> {
  for (const { key, value } of await list(bookings.scan(txn))) {
    if (value.state === "held" && value.untilMs < nowMs()) await cancel(txn, key[0], bug);
  }
}

async function check(txn: TxnClient): Promise<void> {
  const snapshot = await txn.snapshot();
  const booked = (await list(bookings.scan(snapshot)))
    .filter(({ value }) => value.state !== "cancelled")
    .flatMap(({ key, value }) => value.seats.map((seat) => `${seat}: ${key[0]}`));
  const occupied = (await list(seats.scan(snapshot))).map(
    ({ key, value }) => `${key[0]}: ${value}`,
  );
  assert.deepEqual(booked.toSorted(), occupied.toSorted(), "the bookings differ from the seats");
  assert.equal(
    (await taken.get(snapshot, ["hall"])) ?? 0,
    booked.length,
    "the count of taken seats is wrong",
  );
}

const anyVisit = fc.record({ count: fc.integer({ min: 1, max: 3 }), pays: fc.boolean() });
const anyCustomer = fc.array(anyVisit, { minLength: 1, maxLength: 5 });

export const booking: Application = application("booking", BUGS, (bug) =>
  fc.property(
    arbitraryScenario(),
    fc.array(anyCustomer, { minLength: 2, maxLength: 3 }),
    async (world, customers) => {
      await simulate(async (sim) => {
        const sale = { isOpen: true };
        const sweeper = async (p: SimulatedProcess): Promise<void> => {
          while (sale.isOpen) {
            await sweep(p, bug).catch(mayFail);
            await p.sleep(1000);
          }
        };
        const sweeping = sim.process(sweeper, { restart: true });
        const running = customers.map((visits) =>
          sim.process(async (p) => {
            for (const [i, { count, pays }] of visits.entries()) {
              const id = `${p.name}/${i}`;
              await p.sleep(p.below(500));
              if (!(await hold(p, id, count, bug).catch(mayFail))) continue;
              await p.sleep(p.below(1000));
              await retry(p, () => (pays ? confirm : cancel)(p.txn, id, bug));
            }
          }),
        );
        await finish(sim, running);
        sale.isOpen = false;
        await sweeping;
        await retry(sim, () => check(sim.txn));
      }, world);
    },
  ),
);
