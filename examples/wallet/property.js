// The property of the wallet: its servers and workers run unchanged, and the bank is a mock.
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { CALL_FAULT_NAMES, simulate } from "rutile/sim";
import { arbitraryScenario } from "rutile/sim/fast-check";
import { balances, list, payments, receipts } from "./db.js";

const USERS = ["ann", "bob"];
const of = fc.constantFrom;
const amount = of(100, 100, 200, 600, 1000);
const anyPayment = fc.record({
  user: of(...USERS),
  id: of("p1", "p2", "p3", "p4"),
  body: fc.oneof(
    fc.record({ kind: of("payout"), to: of("iban", "closed"), amount }),
    fc.record({ kind: of("transfer"), to: of(...USERS, ...USERS, "nobody"), amount }),
  ),
  servers: of([0], [1], [0, 1]),
});

/** Each process has its own copy of the service's modules, and a new one after a crash. */
async function startApp({ load }) {
  const { createApp } = await load("./app.js");
  return createApp({ secret: "test" });
}

async function call(app, method, path, body, token) {
  const headers = { authorization: `Bearer ${token}` };
  const response = await app.request(path, { method, headers, body: JSON.stringify(body) });
  return { status: response.status, body: await response.json() };
}

/** Decides once for each key. It may fail before or after that, or answer too late. */
function mockBank(sim) {
  const bank = { decisions: new Map(), isReliable: false };
  const serve = async (key, payout) => {
    const mode = bank.isReliable ? "ok" : (["busy", "error", "slow"][sim.below(8)] ?? "ok");
    await sim.sleep(mode === "slow" ? 6000 + sim.below(20_000) : 50);
    if (mode !== "busy" && !bank.decisions.has(key))
      bank.decisions.set(key, { ...payout, status: payout.to === "closed" ? 422 : 200 });
    const decision = bank.decisions.get(key)?.status ?? "none";
    const status = { busy: 429, error: 500 }[mode] ?? decision;
    sim.note(
      `bank: ${payout.reference} with key ${key}: decision ${decision}, answer ${status} (${mode})`,
    );
    return new Response(null, { status });
  };
  globalThis.fetch = (_, { headers, body, signal }) =>
    new Promise((resolve, reject) => {
      signal?.addEventListener("abort", () => reject(signal.reason));
      serve(new Headers(headers).get("idempotency-key") ?? sim.random(), JSON.parse(body)).then(
        resolve,
        reject,
      );
    });
  return bank;
}

function checkBalance(user, { balance, sent, received }) {
  let expected = 1000;
  for (const one of received) expected += one.amount;
  for (const one of sent)
    if (one.status !== "rejected") expected -= one.amount + Number(one.kind === "payout");
  assert.ok(
    balance === expected && balance >= 0,
    `${user} has ${balance}, and the payments leave ${expected}`,
  );
}

async function invariant(snapshot) {
  let inTransit = 0;
  for (const user of USERS) {
    const [sent, received] = [
      await list(payments, snapshot, user),
      await list(receipts, snapshot, user),
    ];
    checkBalance(user, { balance: await balances.get(snapshot, [user]), sent, received });
    for (const one of sent) if (one.kind === "transfer") inTransit += one.amount;
    for (const one of received) inTransit -= one.amount;
  }
  assert.ok(inTransit === 0, `transfers and receipts differ by ${inTransit}`);
}

async function program(sim, tokens, requests) {
  const bank = mockBank(sim);
  const [acknowledged, passwords] = [[], []];

  async function account(app, user) {
    const earlier = acknowledged.filter((one) => one.user === user);
    const { status, body } = await call(app, "GET", "/account", undefined, tokens[user]);
    if (status === 503) return undefined;
    checkBalance(user, body);
    for (const old of earlier) {
      const now = body.sent.find(
        ({ id, to, amount: cents }) => id === old.id && to === old.to && cents === old.amount,
      );
      assert.ok(
        now && [now.status, "pending"].includes(old.status),
        `${user}:${old.id} was ${old.status}, and is now ${now?.status ?? "missing"}`,
      );
    }
    acknowledged.push(...body.sent.map((one) => ({ user, ...one })));
    return body;
  }

  function startServer(index) {
    // A caller repeats its request after a crash or a 503.
    const left = requests.filter(({ servers }) => servers.includes(index));
    const serve = async (server) => {
      const app = await startApp(server);
      while (left.length > 0) {
        const { user, id, body } = left[0];
        const answer = await call(app, "PUT", `/payments/${id}`, body, tokens[user]);
        sim.note(`PUT of ${user}:${id} ${JSON.stringify(body)} answers ${answer.status}`);
        if (answer.status === 200) acknowledged.push({ user, ...answer.body, ...body });
        if (answer.status !== 503) left.shift();
        await account(app, USERS[index]);
      }
    };
    return sim.process(serve, { restart: true });
  }

  const register = (password) =>
    sim.process(async (server) => {
      const { status } = await call(await startApp(server), "POST", "/users", {
        name: "cat",
        password,
      });
      if (status === 201) passwords.push(password);
    });
  await Promise.all([register("one"), register("two")]);

  // The workers rest between their shifts, because every poll costs CPU.
  const work = async ({ load, sleep, below }) => {
    const { runWorker } = await load("./worker.js");
    for (; ; await sleep(below(16_000))) await runWorker({ signal: AbortSignal.timeout(200) });
  };
  for (let i = 0; i < 2; i++) sim.process(work, { restart: true });
  const served = Promise.all([0, 1].map(startServer));
  await Promise.race([served.then(() => sim.sleep(45_000)), sim.sleep(300_000)]);
  await sim.heal();
  bank.isReliable = true;
  await served;
  await sim.sleep(60_000);

  const app = await startApp(sim);
  for (const password of passwords) {
    const { status, body } = await call(app, "POST", "/login", { name: "cat", password });
    assert.ok(status === 200, "cat has registered, but cannot log in");
    checkBalance("cat", (await call(app, "GET", "/account", undefined, body.token)).body);
  }
  let paid = [...bank.decisions.values()].filter(({ status }) => status === 200);
  for (const user of USERS) {
    for (const { id, kind, amount: cents, status } of (await account(app, user)).sent) {
      const own = paid.filter((one) => one.reference === `${user}:${id}` && one.amount === cents);
      const isRight =
        status !== "pending" && own.length === Number(kind === "payout" && status === "paid");
      assert.ok(
        isRight,
        `${user}:${id} is ${status}, and the bank has paid it ${own.length} times`,
      );
      paid = paid.filter((one) => !own.includes(one));
    }
  }
  assert.ok(paid.length === 0, `the bank has paid the unknown ${paid[0]?.reference}`);
}

export const property = fc.property(
  arbitraryScenario({ faults: CALL_FAULT_NAMES }),
  fc.array(anyPayment, { minLength: 1, maxLength: 7 }),
  async (world, requests) => {
    const tokens = {};
    const setup = async (sim) => {
      const app = await startApp(sim);
      for (const name of USERS) {
        await call(app, "POST", "/users", { name, password: name });
        tokens[name] = (await call(app, "POST", "/login", { name, password: name })).body.token;
      }
    };
    await simulate((sim) => program(sim, tokens, requests), {
      ...world,
      ambient: "simulate",
      setup,
      invariant,
    });
  },
);
