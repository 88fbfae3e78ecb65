/** The steps that the build and the drop of one index share. */
import { keyToBytes } from "../../../engine/base/bytes.ts";
import { ClientError } from "../errors.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { changeIndex, type IndexChange } from "./definition.ts";
import type { Layout } from "./layout.ts";
import { waitForLeases } from "./leases.ts";
import { decodeDefinition, type StoredIndex, storedOf } from "./stored-index.ts";
import { internalsOf } from "./targets.ts";
import type { MaintenanceOptions } from "./types.ts";
import { writerOf } from "./writer.ts";

/** One call of `build` or `drop`. The program need not declare the index `name`. */
export class IndexWork {
  readonly client: TxnClient;
  readonly layout: Layout;
  readonly name: string;
  /** For transactions, whose isolation is not the caller's choice. */
  readonly options: RetryOptions;
  /** For single reads. */
  readonly step: MaintenanceOptions;
  readonly progressKey: Uint8Array;
  readonly #title: string;

  constructor(client: TxnClient, layout: Layout, name: string, options: MaintenanceOptions) {
    internalsOf(client);
    const { timeoutMs, signal, priority, separate } = options;
    this.client = client;
    this.layout = layout;
    this.name = name;
    this.step = { timeoutMs, signal, priority };
    this.options = { ...this.step, separate, isolation: "snapshot" };
    this.progressKey = keyToBytes(layout.progressKeyOf(name));
    this.#title = `index ${name} of ${layout.title}`;
  }

  /** An index that `isForgotten` does not count as dropped once it is absent. */
  change(change: IndexChange, isForgotten: boolean = false): Promise<StoredIndex | undefined> {
    const { client, layout, options, name } = this;
    return changeIndex(client, layout, options, { name, change, isForgotten });
  }

  /** The stored index, and the timestamp of that read. It is undefined if it is being dropped. */
  async read(): Promise<{ readonly stored: StoredIndex | undefined; readonly readTs: bigint }> {
    const { definitionKey, title } = this.layout;
    const snapshot = await this.client.snapshot(undefined, this.step);
    const bytes = await snapshot.get(keyToBytes(definitionKey), this.step);
    const stored = storedOf(bytes && decodeDefinition(title, bytes).indexes, this.name);
    return {
      stored: stored?.state === "dropping" ? undefined : stored,
      readTs: snapshot.timestamp,
    };
  }

  /** Lets `t` commit only while the index has this id, or with undefined while it is absent. */
  async requireId(t: Transaction, id: string | undefined): Promise<void> {
    await writerOf(t).definitions.forWrite(this.layout, this.step, ({ indexes }) =>
      storedOf(indexes, this.name)?.id === id ? undefined : this.overtaken().message,
    );
  }

  waitForLeases(): Promise<void> {
    return waitForLeases(this.client, this.#title, this.step);
  }

  overtaken(): ClientError {
    return new ClientError(
      "refused",
      `another call has dropped ${this.#title}, or registered it anew`,
    );
  }

  isOvertaken(error: unknown): boolean {
    return error instanceof ClientError && error.message.startsWith(this.overtaken().message);
  }
}
