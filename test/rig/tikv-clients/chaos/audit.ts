/** Reads keys back with Rutile's client, which also resolves their locks. */
import { connectRaw, connectTxn } from "../../../../client/index.ts";

export interface Auditor {
  /** A read ignores pessimistic locks, so with `locks` it first takes and releases its own. */
  read(keys: readonly string[], locks?: boolean): Promise<ReadonlyMap<string, string>>;
  close(): unknown;
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

export function connectAuditor(pd: string, isRaw: boolean): Auditor {
  const raw = isRaw ? connectRaw(pd) : undefined;
  const txn = isRaw ? undefined : connectTxn(pd);
  return {
    async read(keys, locks) {
      if (locks === true) {
        const locking = await txn!.client.begin({ pessimistic: true });
        await locking.lockKeys(keys).finally(() => locking.rollback());
      }
      const pairs = await (raw?.client ?? (await txn!.client.snapshot())).batchGet(keys);
      return new Map(pairs.map(({ key, value }) => [text(key), text(value)]));
    },
    close: () => (raw ?? txn)!.close(),
  };
}
