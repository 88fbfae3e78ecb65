/** `put` and `delete` of plain bytes, on transactional or raw data. */
import { keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { plural } from "../../../runtime/text.ts";
import { parseBytes } from "../../common/bytes.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { type BoundFlags, formatKey } from "../../common/keys.ts";
import { guardRange, guardWrite } from "../../collections/guard.ts";
import { readKey, readRange, readValueFile, usage } from "./input.ts";
import { type OutputFlags, print } from "./output.ts";
import { type KeyFlags, type Session, targetOf, withSession } from "./session.ts";

export interface WriteFlags extends KeyFlags {
  readonly ttl?: number;
  readonly valueFile?: string;
}

const MAX_ATTEMPTS = 16;

export async function put(
  text: string,
  value: string | undefined,
  flags: WriteFlags,
): Promise<void> {
  const key = readKey(text, flags);
  const { valueFile, encoding } = flags;
  demandOneValue(value, flags);
  const bytes =
    value === undefined
      ? await readValueFile(valueFile!)
      : parseBytes(value, encoding, "the value");
  const isMeant = encoding === "literal" || (encoding === "escaped" && flags.isEncodingNamed);
  if (!isMeant && value?.includes("\\") === true && isJson(value)) {
    usage(
      `the value is JSON, but each \\\\ in it would be stored as one backslash: ${encoding === "tuple" ? "--value-file" : "--encoding literal"} stores it as typed, and --encoding escaped with one`,
    );
  }
  await write(key, bytes, flags);
}

export function demandOneValue(value: string | undefined, { valueFile }: WriteFlags): void {
  if ((value === undefined) === (valueFile === undefined))
    usage("give either a value or --value-file");
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

export async function remove(
  text: string | undefined,
  flags: KeyFlags & BoundFlags,
): Promise<void> {
  demandKeyOrRange(text, flags);
  if (text !== undefined) return write(readKey(text, flags), undefined, flags);
  if (flags.raw) usage("a range is deleted only in transactional data");
  const range = readRange(flags);
  const deleted = await withSession({ ...flags, readOnly: false }, async (session) => {
    const target = targetOf(session);
    await guardRange(target, range);
    const bounds = { start: keyToBytes(range.start), end: keyToBytes(range.end) };
    return target.client.deleteRange({ ...bounds, ...session.options });
  });
  print(flags, { deleted }, () => [`deleted ${plural(deleted, "key")}`]);
}

/** An empty bound is most likely a variable that is not set, and would delete too much. */
export function demandKeyOrRange(key: string | undefined, flags: BoundFlags): void {
  const bounds = (["prefix", "start", "end"] as const).filter((name) => flags[name] !== undefined);
  if ((key === undefined) === (bounds.length === 0))
    usage("give either a key, or a range with --prefix, --start or --end");
  const empty = bounds.find((name) => flags[name] === "");
  if (empty !== undefined) usage(`--${empty} is empty`);
}

/** Without a value, deletes the key. */
async function write(
  key: Uint8Array,
  value: Uint8Array | undefined,
  flags: WriteFlags,
): Promise<void> {
  const commitTs = await withSession({ ...flags, readOnly: false }, async (session) => {
    const expiry = { expireInMs: flags.ttl && flags.ttl * 1000 };
    if (!flags.raw) {
      await guardWrite(targetOf(session), keyFromBytes(key), value);
      return commit(session, (t) => (value ? t.put(key, value, expiry) : t.delete(key)));
    }
    const { cluster, options } = session;
    // A failure up to here has certainly written nothing.
    await cluster.locate(session.backoff(), keyFromBytes(key));
    const [raw, ttlSeconds] = [new RawClient(cluster), flags.ttl ?? 0];
    try {
      await (value ? raw.put(key, value, { ...options, ttlSeconds }) : raw.delete(key, options));
      return undefined;
    } catch (error) {
      if (!(error instanceof ClientError) || error.reason !== "timeout") throw error;
      throw new CommandError(EXIT.undetermined, `the write may still be applied: ${error.message}`);
    }
  });
  printWrite(flags, formatKey(key, flags), commitTs);
}

export function printWrite(flags: OutputFlags, key: unknown, commitTs: bigint | undefined): void {
  print(flags, { key, commitTs }, () => [
    commitTs === undefined ? "OK" : `OK, committed at ${commitTs}`,
  ]);
}

/** `TxnClient.transaction` retries too, but `--timeout` would not bound all of its attempts. */
export async function commit(
  { cluster, options }: Session,
  body: (transaction: Transaction) => Promise<void>,
): Promise<bigint | undefined> {
  const client = new TxnClient(cluster);
  const deadline = performance.now() + options.timeoutMs;
  for (let attempt = 1; ; attempt++) {
    const transaction = await client.begin(options);
    try {
      await body(transaction);
      const commitTs = await transaction.commit(options);
      await Promise.race([
        transaction.settled(),
        cluster.ports.clock.sleep(options.timeoutMs, undefined),
      ]);
      return commitTs;
    } catch (error) {
      const isConflict = error instanceof ClientError && error.reason === "conflict";
      if (!isConflict || attempt === MAX_ATTEMPTS || performance.now() > deadline) throw error;
    }
  }
}
