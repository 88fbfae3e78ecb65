/** `put` and `delete` through a collection. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { whileMarked } from "../../../client/core/collections/marks.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { ReadOptions } from "../../../client/core/reads/snapshot.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import {
  indexClauses,
  namesOf,
  readDefinitions,
  type Target,
  toBuild,
} from "../../../backup/node/collection-definitions.ts";
import { plural, reportProgress, warn } from "../../common/progress.ts";
import type { BoundFlags } from "../../common/keys.ts";
import { ownerOf } from "../../collections/guard.ts";
import { loadCollection, type LoadedCollection } from "../../collections/load.ts";
import { repairOf } from "../../collections/migration.ts";
import { usage } from "../live/input.ts";
import { print } from "../live/output.ts";
import { targetOf } from "../live/session.ts";
import { commit, demandKeyOrRange, printWrite, type WriteFlags } from "../live/writes.ts";
import {
  type Elements,
  orderOf,
  readAnyKey,
  readBounds,
  readValue,
  readWholeKey,
} from "./arguments.ts";
import { inSession, type Through } from "./session.ts";

export async function putRecord(
  text: string,
  given: string | undefined,
  flags: Through & WriteFlags,
): Promise<void> {
  const loaded = await loadCollection(flags.collection);
  const key = readWholeKey(text, loaded.keyTypes);
  const value = await readValue(loaded, given, flags);
  await writeRecord(loaded, key, flags, async (t, options) => {
    await readBeforePut(loaded, t, key, options);
    const expireInMs = flags.ttl && flags.ttl * 1000;
    await loaded.collection.put(t, key, value, { ...options, expireInMs });
  });
}

export async function deleteRecords(
  text: string | undefined,
  flags: Through & BoundFlags & { readonly damaged?: true },
): Promise<void> {
  demandKeyOrRange(text, flags);
  const loaded = await loadCollection(flags.collection);
  const { collection } = loaded;
  if (text !== undefined) {
    if (flags.damaged) return deleteDamaged(loaded, text, flags);
    const key = readWholeKey(text, loaded.keyTypes);
    return writeRecord(loaded, key, flags, (t, options) => collection.delete(t, key, options));
  }
  const range = readBounds(flags, orderOf(loaded, undefined));
  const stop = reportProgress(() => "deleting records");
  const deleted = await inSession({ ...flags, readOnly: false }, (session) =>
    collection.clear(targetOf(session).client, { ...range, ...session.options }),
  ).finally(stop);
  print(flags, { deleted }, () => [`deleted ${plural(deleted, "record")}`]);
}

async function writeRecord(
  loaded: LoadedCollection,
  key: Elements,
  flags: Through,
  write: (t: Transaction, options: ReadOptions) => Promise<void>,
): Promise<void> {
  const commitTs = await inSession({ ...flags, readOnly: false }, (session) =>
    commit(session, (t) => write(t, session.options)).catch(async (error: unknown) => {
      const isMisuse = error instanceof ClientError && error.reason === "misuse";
      if (isMisuse && (await isDamaged(loaded, loaded.collection.pack(key), targetOf(session))))
        error.message += "; if the file's schema is right, remove the record with delete --damaged";
      throw error;
    }),
  );
  printWrite(flags, loaded.json.keyToJson(key), commitTs);
}

/**
 * Nobody can compute the entries of a record that cannot be read, so only a repair removes them.
 */
async function deleteDamaged(
  loaded: LoadedCollection,
  text: string,
  flags: Through,
): Promise<void> {
  const { bytes, shown } = readAnyKey(text, loaded);
  const prefix = loaded.declaration.layout.records.start;
  const commitTs = await inSession({ ...flags, readOnly: false }, async (session) => {
    const target = targetOf(session);
    // The records of a nested collection have other key types too.
    const owner = await ownerOf(target, keyFromBytes(bytes));
    if ((owner?.prefix.length ?? 0) > prefix.length || !(await isDamaged(loaded, bytes, target)))
      usage("the key has no damaged record: leave out --damaged");
    const indexes = (await readDefinitions(target, [prefix])).get(prefix) ?? [];
    const names = namesOf(indexes);
    const spoiling = [{ prefix, during: names, after: names, known: names }];
    const deletedAt = await whileMarked(target.client, spoiling, target.options, () =>
      commit(session, (t) => t.delete(bytes)),
    );
    const left = await repairOf([loaded], flags.collection)(target, toBuild([{ prefix, indexes }]));
    for (const clause of indexClauses({ ...left, repaired: 0 })) warn(clause);
    return deletedAt;
  });
  printWrite(flags, shown, commitTs);
}

/** Whether a record cannot be read, although it has no later version than the file's. */
async function isDamaged(
  { declaration: { layout } }: LoadedCollection,
  bytes: Uint8Array,
  { client, options }: Target,
): Promise<boolean> {
  const stored = await client.get(bytes, options);
  if (stored === undefined || layout.codec.versionOf(stored) > layout.version) return false;
  try {
    layout.codec.checkKey(keyFromBytes(bytes));
    layout.codec.decode(keyFromBytes(bytes), stored);
    return false;
  } catch {
    return true;
  }
}

/**
 * After a read, a put keeps the stored fields that the file's schema does not know. A put may
 * correct a record that cannot be read, but not one of a later version than the file's.
 */
async function readBeforePut(
  { collection, declaration: { layout } }: LoadedCollection,
  t: Transaction,
  key: Elements,
  options: ReadOptions,
): Promise<void> {
  await collection.get(t, key, options).catch(async (error: unknown) => {
    if (!(error instanceof ClientError) || error.reason !== "misuse") throw error;
    const stored = await t.get(collection.pack(key), options);
    if (stored === undefined || layout.codec.versionOf(stored) > layout.version) throw error;
  });
}
