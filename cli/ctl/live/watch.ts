/** `watch`: prints the transactions that change a range, until it is interrupted. */
import { once } from "node:events";
import { keyToBytes } from "../../../engine/base/bytes.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { WatchEvent } from "../../../client/core/feed/watch.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { formatKey } from "../../common/keys.ts";
import { type RangeFlags, readRange } from "./input.ts";
import { note, print } from "./output.ts";
import { type KeyFlags, withSession } from "./session.ts";
import { showValue, type ValueFlags, valueText } from "./values.ts";

export interface WatchFlags extends KeyFlags, RangeFlags, ValueFlags {
  readonly from?: bigint;
  readonly snapshot?: true;
  readonly count?: number;
}

export async function watch(flags: WatchFlags): Promise<void> {
  const { start, end } = readRange(flags);
  const stop = new AbortController();
  const interrupt = (): void => stop.abort();
  process.once("SIGINT", interrupt).once("SIGTERM", interrupt);
  await withSession(flags, async ({ cluster, options }) => {
    const client = new TxnClient(cluster);
    const from = flags.from ?? (await client.timestamp(options));
    const range = { start: keyToBytes(start), end: keyToBytes(end) };
    const snapshot = flags.snapshot === true;
    let position = snapshot ? undefined : from;
    let left = flags.count ?? Infinity;
    note(flags, `watching from ${from}`);
    try {
      const { signal } = stop;
      for await (const event of client.watch({
        ...range,
        from,
        snapshot,
        progress: true,
        signal,
      })) {
        const isProgress = event.changes.length === 0 && position !== undefined;
        if (!isProgress) printEvent(event, flags);
        if (process.stdout.writableNeedDrain) await once(process.stdout, "drain", { signal });
        if (event.partial === true) continue;
        position = event.commitTs;
        if (!isProgress && --left === 0) break;
      }
    } catch (error) {
      const isInterrupt = !(error instanceof ClientError) || error.reason === "cancelled";
      if (!stop.signal.aborted || !isInterrupt) throw error;
    }
    if (position !== undefined) note(flags, `resume with --from ${position}`);
  });
}

function printEvent({ commitTs, changes, partial }: WatchEvent, flags: WatchFlags): void {
  const rows = changes.map(({ key, value, previous }) => {
    const before = showValue(previous, flags);
    return {
      key: formatKey(key, flags),
      ...showValue(value, flags),
      previous: before.value,
      previousDecoded: before.decoded,
    };
  });
  print(flags, { commitTs, changes: rows, partial }, () =>
    rows.map(({ key, ...shown }) =>
      shown.value === null
        ? `${commitTs}  DELETE  ${key}`
        : `${commitTs}  PUT  ${key}  ${valueText(shown, flags)}`,
    ),
  );
}
