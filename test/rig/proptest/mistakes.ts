/** Short programs, one for each kind of call. Each has a usual mistake, or else is correct. */
import { connectTxn, type Transaction } from "rutile/client";
import { ClientError, type SimulatedProcess, type Simulation } from "rutile/sim";

export type Program = (sim: Simulation, isWrong: boolean) => Promise<void>;

export const text = (value: Uint8Array | undefined): string => new TextDecoder().decode(value);

export function reasonOf(error: unknown): string {
  if (!(error instanceof ClientError) || error.reason === "misuse") throw error;
  return error.reason;
}

export const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(() => "ok", reasonOf);

async function insist<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      reasonOf(error);
    }
  }
}

function expect(holds: boolean): void {
  if (!holds) throw new Error("the mistake shows");
}

const increment = async (t: Transaction, key: string): Promise<void> =>
  t.put(key, String(Number(text(await t.get(key))) + 1));

const RESTART = { restart: true } as const;

export const MISTAKES: Readonly<Record<string, Program>> = {
  async "an undetermined commit is repeated"({ txn, heal }, isWrong) {
    const { client } = connectTxn("pd:2379");
    await insist(() => client.transaction((t) => increment(t, "paid"), { awaitOutcome: !isWrong }));
    await heal();
    expect(text(await txn.get("paid")) === "1");
  },

  async "a raw batch is taken to be atomic"({ raw, txn, heal }, isWrong) {
    const keys = ["document/body", "document/index"];
    const write = (): Promise<void> => raw.batchPut(keys.map((key) => [key, "x"]));
    await (isWrong ? outcomeOf(write()) : insist(write));
    await heal();
    await txn.put("other", "x");
    expect((await raw.batchGet(keys)).length !== 1);
  },

  async "a read decides whether a failed raw write has happened"(sim, isWrong) {
    for (const key of ["a", "b", "c"]) {
      if ((await outcomeOf(sim.raw.put(key, "x"))) === "ok") continue;
      if (!isWrong) await insist(() => sim.raw.delete(key));
      const seen = text(await insist(() => sim.raw.get(key)));
      await sim.sleep(2000);
      expect(text(await insist(() => sim.raw.get(key))) === seen);
    }
  },

  async "two pessimistic transactions do the work of one"({ txn, process, heal }, isWrong) {
    await process(async (own) => {
      for (const keys of isWrong ? [["order"], ["mail"]] : [["order", "mail"]]) {
        const write = (t: Transaction) => Promise.all(keys.map((key) => t.put(key, "x")));
        const mode = { pessimistic: true, onePC: false, asyncCommit: false };
        await insist(() => own.txn.transaction(write, mode));
      }
    });
    await heal();
    expect((await txn.batchGet(["order", "mail"])).length !== 1);
  },

  async "calls of one process that begin seconds apart have write skew"(sim, isWrong) {
    const book = async (guest: number): Promise<void> => {
      await sim.sleep(guest * 5000);
      const body = async (t: Transaction): Promise<void> => {
        for await (const _ of t.scan({ prefix: "room/" })) return;
        await t.put(`room/${guest}`, "x");
      };
      await outcomeOf(
        sim.txn.transaction(body, { isolation: isWrong ? "snapshot" : "serializable" }),
      );
    };
    await Promise.all([0, 1].map(book));
    await sim.heal();
    expect((await sim.txn.batchGet(["room/0", "room/1"])).length < 2);
  },

  async "a body that is run again has an effect"({ process }, isWrong) {
    const order = async ({ txn, sleep }: SimulatedProcess, ms: number): Promise<void> => {
      let mails = 0;
      await sleep(ms);
      const body = (t: Transaction) =>
        increment(t, "orders").then(() => (mails += Number(isWrong)));
      await outcomeOf(txn.transaction(body));
      expect(mails <= 1);
    };
    await Promise.all([0, 2000].map((ms) => process((own) => order(own, ms))));
  },

  async "two reads use two snapshots"({ txn, process }, isWrong) {
    const writer = process(async (own) => {
      await own.sleep(1000);
      await outcomeOf(
        own.txn.transaction((t) => increment(t, "debit").then(() => increment(t, "credit"))),
      );
    });
    await insist(async () => {
      const from = isWrong ? txn : await txn.snapshot();
      expect(text(await from.get("debit")) === text(await from.get("credit")));
    });
    await writer;
  },

  async "the holder of a lease of a minute is not fenced"({ txn, process, heal }, isWrong) {
    const worker = async (own: SimulatedProcess): Promise<void> => {
      while ((await own.txn.get("done")) === undefined) {
        const lease = (t: Transaction) => t.insert("lease", own.name, { expireInMs: 60_000 });
        const hasLease = (await outcomeOf(own.txn.transaction(lease))) === "ok";
        if (hasLease && (await own.txn.get("done")) === undefined) {
          await own.sleep(100);
          await own.txn.transaction(async (t) => {
            if (isWrong || (await t.get("done")) === undefined) await increment(t, "done");
          });
        }
        await own.sleep(2000);
      }
    };
    await Promise.all([0, 1].map(() => process((own) => insist(() => worker(own)), RESTART)));
    await heal();
    expect(text(await txn.get("done")) === "1");
  },

  async "a watch saves its position before its work"({ txn, process, heal, sleep }, isWrong) {
    const first = await insist(() => txn.timestamp());
    const follow = async (own: SimulatedProcess): Promise<void> => {
      if ((await own.txn.get("finished")) !== undefined) return;
      const from = BigInt(text(await own.txn.get("position")) || first);
      for await (const { commitTs, changes } of own.txn.watch({ prefix: "event/", from })) {
        const keys = changes.map(({ key }) => text(key));
        if (keys.includes("event/end")) return await own.txn.put("finished", "x");
        if (isWrong) await own.txn.put("position", String(commitTs));
        for (const key of keys) await own.txn.put(`copy/${key}`, "x");
        if (!isWrong) await own.txn.put("position", String(commitTs));
      }
    };
    const follower = process((own) => insist(() => follow(own)), RESTART);
    for (const name of ["1", "2", "end"]) {
      await insist(() => txn.put(`event/${name}`, "x"));
      await sleep(300);
    }
    await follower;
    await heal();
    expect((await txn.batchGet(["copy/event/1", "copy/event/2"])).length === 2);
  },

  async "the last step of a long program ignores an error"({ txn, heal }, isWrong) {
    for (let i = 0; i < 40; i++) await insist(() => txn.put(`row/${i}`, "x"));
    const finish = (): Promise<void> => txn.put("summary", "x");
    await (isWrong ? outcomeOf(finish()) : insist(finish));
    await heal();
    expect((await txn.get("summary")) !== undefined);
  },
};
