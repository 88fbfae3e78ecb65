/**
 * Three processes share a database while generated faults end them. `FAULTS` sets their number, and
 * `FC_SEED` repeats their sequence.
 */
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { scratch, using } from "../../rig/embedded/databases.ts";
import { SharingProcess } from "../../rig/embedded/sharing-processes.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { needsUnix } from "../../rig/systems/needs.ts";
import { Lists } from "../../rig/cluster/partitions/lists.ts";

const test = suite("embedded: takeovers");

const KINDS = ["kill owner", "close owner", "kill guest", "kill during takeover"] as const;
const anyFault = fc.record({ kind: fc.constantFrom(...KINDS), delayMs: fc.nat(200) });
type Fault = { readonly kind: (typeof KINDS)[number]; readonly delayMs: number };

async function inject({ kind, delayMs }: Fault, live: readonly SharingProcess[]): Promise<void> {
  const [owner, ...others] = live.filter(({ owns }) => owns);
  assert.ok(owner !== undefined && others.length === 0, "one process owns the database");
  const guest = live.find((one) => one !== owner)!;
  await sleep(delayMs);
  if (kind === "kill guest") return guest.kill();
  if (kind === "close owner") return owner.close();
  await owner.kill();
  if (kind === "kill during takeover") await sleep(delayMs).then(() => guest.kill());
}

/** The changes that a watch must deliver. */
const changesOf = ({ history }: Lists): string[] =>
  history
    .filter(({ commitTs }) => commitTs !== undefined)
    .flatMap(({ commitTs, accesses }) =>
      accesses.filter(({ type }) => type === "append").map(({ key }) => `${commitTs} ${key}`),
    )
    .sort();

const timestampsOf = (changes: readonly string[]): unknown[] =>
  changes.map((change) => change.split(" ")[0]);

test("transactions stay isolated and durable, and watches deliver each commit once", async () => {
  needsUnix("Unix sockets");
  const seed = Number(process.env["FC_SEED"] ?? randomInt(2 ** 31));
  const numRuns = Number(process.env["FAULTS"] ?? 3);
  const examples: Fault[] = [{ kind: "kill owner", delayMs: 0 }];
  const directory = scratch();
  const lists = new Lists({ mixesLevels: true });
  const all: SharingProcess[] = [];
  const live = (): SharingProcess[] => all.filter(({ isOpen }) => isOpen);
  const callers: Promise<unknown>[] = [];
  const errors: string[] = [];
  const noteError = (error: unknown): void => void errors.push(String(error));
  let from: unknown;
  const done = new AbortController();
  const work = async (one: SharingProcess, name: string): Promise<void> => {
    while (one.isOpen && !done.signal.aborted) await lists.transact(one.client, name, randomInt);
  };
  const recover = async (): Promise<void> => {
    const added = Array.from({ length: 3 - live().length }, () => new SharingProcess(directory));
    all.push(...added);
    await eventually("three processes have opened it", () => live().length === 3);
    from ??= await added[0]!.call("timestamp");
    for (const one of added) {
      one.call("watch", [from]).catch((error: unknown) => one.isOpen && noteError(error));
      for (let i = 0; i < 2; i++) callers.push(work(one, `c${callers.length}`).catch(noteError));
    }
    const before = changesOf(lists).length;
    await eventually("commits go on", () => changesOf(lists).length > before + 10);
    await eventually("an owner has reported", () => live().some(({ owns }) => owns));
  };
  try {
    await recover();
    for (const fault of await fc.sample(anyFault, { seed, numRuns, examples })) {
      await inject(fault, live());
      await recover();
    }
    done.abort();
    await Promise.all(callers);
    assert.equal(await using(directory, ({ client }) => lists.check(client), { shared: true }), []);
    const expected = changesOf(lists);
    await eventually("the watches catch up", () =>
      live().every(({ changes }) => changes.length >= expected.length),
    );
    for (const { changes } of live()) assert.equal(changes.toSorted(), expected);
    for (const { changes } of all)
      assert.equal(timestampsOf(changes), timestampsOf(expected.slice(0, changes.length)));
    assert.equal(errors, []);
  } finally {
    console.log(`seed ${seed}, ${lists.summary()}`, ...errors);
    await Promise.all(all.map((one) => one.kill()));
  }
  assert.equal(await using(directory, ({ client }) => lists.check(client)), []);
});

test.run();
