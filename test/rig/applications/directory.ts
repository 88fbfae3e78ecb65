/** A user directory in which names and email addresses are unique. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { codecs, subspace, type TxnClient } from "../../../client/index.ts";
import { arbitraryScenario } from "../../../proptest/arbitrary.ts";
import { simulate, type SimulatedProcess } from "../../../proptest/index.ts";
import { type Application, application, finish, list, mayFail, retry } from "./application.ts";

const BUGS = [
  {
    id: "name-claimed-first",
    description: "A sign-up claims the name in one transaction and creates the user in another.",
    source: "https://github.com/Peergos/Peergos/issues/674",
  },
  {
    id: "unique-by-scan",
    description: "A scan under snapshot isolation checks that an email address is unused.",
    source: "https://github.com/CVEProject/cve-services/issues/1764",
  },
  {
    id: "stale-rename",
    description: "A rename reads the user before its transaction, and frees an outdated name.",
    source: "https://github.com/cuappdev/podcast-backend/issues/50",
  },
  {
    id: "refused-by-own-attempt",
    description: "A repeated sign-up is refused because its own first attempt has committed.",
    source: "https://github.com/keybase/client/issues/367",
  },
] as const;
type BugId = (typeof BUGS)[number]["id"] | undefined;

interface User {
  readonly name: string;
  readonly email: string;
}

const users = subspace("users", { key: ["string"], value: codecs.json<User>() });
const byName = subspace("byName", { key: ["string"], value: codecs.text });
const byEmail = subspace("byEmail", { key: ["string"], value: codecs.text });

/** Returns false if the name or the address is taken. It may be repeated with the same id. */
async function signUp(txn: TxnClient, id: string, user: User, bug: BugId): Promise<boolean> {
  const isAccepted = await txn.transaction(
    async (t) => {
      if (bug !== "refused-by-own-attempt" && (await users.has(t, [id]))) return true;
      if (await byName.has(t, [user.name])) return false;
      if (bug === "unique-by-scan") {
        for await (const { value } of users.scan(t)) if (value.email === user.email) return false;
      } else {
        if (await byEmail.has(t, [user.email])) return false;
        await byEmail.put(t, [user.email], id);
      }
      await byName.put(t, [user.name], id);
      if (bug !== "name-claimed-first") await users.put(t, [id], user);
      return true;
    },
    { isolation: bug === "unique-by-scan" ? "snapshot" : undefined },
  );
  if (isAccepted && bug === "name-claimed-first") await users.put(txn, [id], user);
  return isAccepted;
}

async function rename(txn: TxnClient, id: string, name: string, bug: BugId): Promise<void> {
  const early = bug === "stale-rename" ? await users.get(txn, [id]) : undefined;
  await txn.transaction(async (t) => {
    const user = early ?? (await users.get(t, [id]));
    if (user === undefined || (await byName.has(t, [name]))) return;
    await byName.delete(t, [user.name]);
    await byName.put(t, [name], id);
    await users.put(t, [id], { ...user, name });
  });
}

async function check(txn: TxnClient, answers: ReadonlyMap<string, boolean>): Promise<void> {
  const snapshot = await txn.snapshot();
  const all = await list(users.scan(snapshot));
  const names = all.map(({ key, value }) => `${value.name}: ${key[0]}`);
  const indexed = (await list(byName.scan(snapshot))).map(
    ({ key, value }) => `${key[0]}: ${value}`,
  );
  assert.deepEqual(indexed.toSorted(), names.toSorted(), "the index differs from the users");
  assert.equal(
    new Set(all.map(({ value }) => value.email)).size,
    all.length,
    "two users share an address",
  );
  for (const [id, isAccepted] of answers) {
    assert.equal(
      all.some(({ key }) => key[0] === id),
      isAccepted,
      `sign-up ${id} got the wrong answer`,
    );
  }
}

const FOUNDERS = ["ada", "alan"];
const anyName = fc.nat(11).map((n) => `name${n}`);
const anyRequest = fc.oneof(
  fc.record({ name: anyName, email: fc.nat(4).map((n) => `${n}@example.com`) }),
  fc.record({ name: anyName, id: fc.constantFrom(...FOUNDERS) }),
);
const anyServer = fc.array(anyRequest, { minLength: 1, maxLength: 8 });

async function setup({ txn }: SimulatedProcess): Promise<void> {
  for (const name of FOUNDERS)
    await signUp(txn, name, { name, email: `${name}@example.com` }, undefined);
}

export const directory: Application = application("directory", BUGS, (bug) =>
  fc.property(
    arbitraryScenario(),
    fc.array(anyServer, { minLength: 2, maxLength: 3 }),
    async (world, servers) => {
      await simulate(
        async (sim) => {
          const answers = new Map<string, boolean>();
          const running = servers.map((requests) =>
            sim.process(async (p) => {
              for (const [i, request] of requests.entries()) {
                const id = `${p.name}/${i}`;
                if ("id" in request)
                  await rename(p.txn, request.id, request.name, bug).catch(mayFail);
                else answers.set(id, await retry(p, () => signUp(p.txn, id, { ...request }, bug)));
                await p.sleep(p.below(500));
              }
            }),
          );
          await finish(sim, running);
          await retry(sim, () => check(sim.txn, answers));
        },
        { ...world, setup },
      );
    },
  ),
);
