/** `get`, `ttl` and `scan`, on transactional or raw data. */
import { keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { physicalOf } from "../../../engine/base/timestamp.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { Snapshot } from "../../../client/core/reads/snapshot.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { EXIT } from "../../common/failure.ts";
import { formatKey, subspaceHint } from "../../common/keys.ts";
import { readKey, readRange, usage } from "./input.ts";
import type { RangeFlags } from "./input.ts";
import { note, noteTuples, print, table } from "./output.ts";
import { notePage, takePage } from "./paging.ts";
import { withSession } from "./session.ts";
import type { KeyFlags, Session } from "./session.ts";
import { showValue, type ValueFlags, valueText } from "./values.ts";

export interface ReadFlags extends KeyFlags, ValueFlags {
  readonly at?: bigint;
  readonly binary?: true;
  readonly keysOnly?: true;
}

export async function get(text: string, flags: ReadFlags): Promise<void> {
  const key = readKey(text, flags);
  if (flags.binary && process.stdout.isTTY) usage("--binary needs a file or pipe, not a terminal");
  await withSession(flags, async (session) => {
    const snapshot = flags.raw ? undefined : await snapshotAt(session, flags.at);
    const bytes = await (snapshot ?? new RawClient(session.cluster)).get(key, session.options);
    if (bytes === undefined) reportNotFound(flags);
    if (flags.binary) {
      process.stdout.write(bytes ?? "");
      return;
    }
    const shown = showValue(bytes, flags);
    const result = { key: formatKey(key, flags), ...shown, readTs: snapshot?.timestamp };
    print(flags, result, () => (bytes === undefined ? [] : [valueText(shown, flags)]));
  });
}

/** Without `--raw` a raw key is found too, because the command first knew only those. */
export async function ttl(text: string, flags: KeyFlags): Promise<void> {
  const key = readKey(text, flags);
  const raw = (): Promise<number | undefined> =>
    withSession({ ...flags, raw: true }, (s) => new RawClient(s.cluster).ttl(key, s.options));
  const transactional = (): Promise<number | undefined> =>
    withSession(flags, (session) => transactionalTtl(session, key));
  const both = flags.dataDir === undefined ? [raw, transactional] : [transactional];
  const seconds = await firstFound(flags.raw ? [raw] : both);
  if (seconds === undefined) {
    note(flags, flags.raw ? "not found in raw data" : "not found");
    process.exitCode = EXIT.negative;
  }
  print(flags, { key: formatKey(key, flags), ttlSeconds: seconds ?? null }, () =>
    seconds === undefined ? [] : [seconds === 0 ? "no expiry" : `${seconds}s`],
  );
}

/** Fails only if all `reads` are refused: a cluster or a grant may allow only one kind of data. */
async function firstFound<T>(
  reads: readonly (() => Promise<T | undefined>)[],
): Promise<T | undefined> {
  let refusals = 0;
  for (const read of reads) {
    const found = await read().catch((error: unknown) => {
      const isRefusal = error instanceof ClientError && error.reason === "refused";
      if (!isRefusal || ++refusals === reads.length) throw error;
      return undefined;
    });
    if (found !== undefined) return found;
  }
  return undefined;
}

async function transactionalTtl(session: Session, key: Uint8Array): Promise<number | undefined> {
  const snapshot = await snapshotAt(session, undefined);
  const found = await snapshot.getWithCommitTs(key, session.options);
  if (found?.expiresAtMs === undefined) return found && 0;
  return Math.ceil((found.expiresAtMs - physicalOf(snapshot.timestamp)) / 1000);
}

function reportNotFound(flags: KeyFlags): void {
  const hint = flags.dataDir === undefined ? " (raw data needs --raw)" : "";
  note(flags, flags.raw ? "not found in raw data" : `not found${hint}`);
  process.exitCode = EXIT.negative;
}

export async function scan(flags: ReadFlags & RangeFlags): Promise<void> {
  const { start, end } = readRange(flags);
  const { limit, raw = false, reverse = false, keysOnly = false } = flags;
  const at = scanTimestamp(flags);
  await withSession(flags, async (session) => {
    const snapshot = raw ? undefined : await snapshotAt(session, at);
    const range = { start: keyToBytes(start), end: keyToBytes(end), reverse, keysOnly };
    const reader = snapshot ?? new RawClient(session.cluster);
    const { rows, cursor } = await takePage(
      reader.scan({ ...range, ...session.options, limit: limit + 1 }),
      limit,
      ({ key, value }) => key.length + value.length,
      ({ key }) => ({ ts: snapshot?.timestamp ?? 0n, key: keyFromBytes(key) }),
    );
    const pairs = rows.map(({ key, value, expiresAtMs }) => ({
      key: formatKey(key, flags),
      ...(!keysOnly && showValue(value, flags)),
      expiresAtMs,
    }));
    print(flags, { pairs, readTs: snapshot?.timestamp, cursor }, () =>
      keysOnly
        ? pairs.map(({ key }) => key)
        : table(pairs, { KEY: ({ key }) => key, VALUE: (pair) => valueText(pair, flags) }),
    );
    noteTuples(
      flags,
      rows.map(({ key }) => keyFromBytes(key)),
    );
    const hint = pairs.length === 0 ? subspaceHint(flags) : "";
    notePage(flags, raw ? "raw keys" : `transactional keys${hint}`, pairs.length, cursor);
  });
}

/** All pages of a scan read at the timestamp of the first. */
export function scanTimestamp(flags: ReadFlags & RangeFlags): bigint | undefined {
  const at = flags.cursor?.ts ?? flags.at;
  if (at !== undefined && (at !== (flags.at ?? at) || (flags.raw === true) !== (at === 0n))) {
    usage("--cursor is from a scan with another --raw or --at");
  }
  return at;
}

export async function snapshotAt({ cluster, options }: Session, at?: bigint): Promise<Snapshot> {
  const client = new TxnClient(cluster);
  const now = await client.timestamp(options);
  // Such a read would not be repeatable, and would push the commits of others into the future.
  if (at !== undefined && at > now) usage(`timestamp ${at} is ahead of the cluster's, ${now}`);
  return client.snapshot(at ?? now, options);
}
