/**
 * On an empty cluster, TiDB first creates its system tables, which takes most of a short run's
 * time. So the first run copies their keys before the user's commands begin, and later runs load
 * that copy.
 */
import { ClientError, connectTxn, type KeyValue } from "../../client/index.ts";
import { RunFailure } from "../failure.ts";

export class Bootstrap {
  #pairs: readonly KeyValue[] | undefined;

  /** Calls `start`, which must resolve when TiDB serves on the empty cluster at `pd`. */
  async around(pd: string, start: () => Promise<void>): Promise<void> {
    await using connection = connectTxn(pd);
    const { client } = connection;
    const pairs = this.#pairs;
    try {
      if (pairs !== undefined)
        await client.transaction(async (txn) => {
          for (const { key, value } of pairs) await txn.put(key, value);
        });
      await start();
      this.#pairs ??= await Array.fromAsync(client.scan());
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      throw new RunFailure(`cannot copy TiDB's system tables: ${error.message}`);
    }
  }
}
