/** `client.deleteRange` on keys that other clients write, and on more keys than one batch has. */
import { escaped, inRange, Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { transactionAuthors } from "../../checkers/authors.ts";
import { between, pick, type Random } from "../../base/random.ts";
import { PATIENCE } from "../library.ts";
import {
  anyMode,
  type Application,
  type Operation,
  prefixRange,
  ROWS,
  sessionKey,
  SESSIONS,
} from "./application.ts";
import type { RetryOptions } from "../../../engine/client/retries.ts";

/** The documented size of one transaction. */
const BATCH_KEYS = 256;
const LARGE = prefixRange("app/large/");

async function deleteRange(
  application: Application,
  range: KeyRange,
  options: RetryOptions,
): Promise<void> {
  const { world, name, txn, checker } = application;
  const from = await application.now();
  const count = await txn.deleteRange({ ...range, ...options });
  let deleted = 0;
  for (const { client, startTs, writes, told } of transactionAuthors(world).values()) {
    if (client !== name || startTs < from || told.type !== "committed") continue;
    const keys = [...writes].flatMap(([key, { type }]) => (type === "lock" ? [] : [key]));
    const outside = keys.filter((key) => !inRange(key, range.start, range.end));
    application.expect(
      outside.length === 0,
      `deleteRange deletes ${outside.map((key) => escaped(key)).join()}`,
    );
    application.expect(keys.length <= BATCH_KEYS, `one transaction deletes ${keys.length} keys`);
    deleted += keys.length;
  }
  application.expect(count === deleted, `deleteRange returns ${count} for ${deleted} keys`);
  checker.cleared(application, range, from, await application.now());
}

const sharedRange = (random: Random): KeyRange =>
  pick(random, [
    ROWS,
    SESSIONS,
    { start: ROWS.start, end: sessionKey(random) },
    { start: sessionKey(random), end: SESSIONS.end },
  ]);

export const deleteShared: Operation = async (application, random) => {
  await application.txn.transaction(async (t) => {
    for (const key of [sessionKey(random), sessionKey(random), Key(`${ROWS.start}0`)])
      await application.write(t, "put", key, undefined, random);
  }, PATIENCE);
  await deleteRange(application, sharedRange(random), anyMode(random));
};

export const deleteLarge: Operation = async (application, random) => {
  const count = between(random, BATCH_KEYS, BATCH_KEYS + 4);
  await application.txn.transaction(async (t) => {
    for (let i = 0; i < count; i++) await t.put(`${LARGE.start}${i}`, "");
  }, PATIENCE);
  await deleteRange(application, LARGE, PATIENCE);
};
