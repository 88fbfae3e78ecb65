/** `sharing-process.js DIRECTORY` opens a shared database, and makes the calls of its parent. */
import type { ClientError, Transaction, TransactionOptions } from "../../../client/index.ts";
import type * as Embedded from "../../../embedded/index.ts";

export interface Call {
  readonly id: number;
  /** The start timestamp of the transaction whose method is called. */
  readonly startTs: bigint | undefined;
  readonly method: string;
  readonly args: readonly unknown[];
}

export type Report =
  | { readonly type: "opened" | "owns" }
  | { readonly type: "changed"; readonly changes: readonly string[] }
  | { readonly type: "returned"; readonly id: number; readonly value: unknown }
  | ({ readonly type: "threw"; readonly id: number } & Pick<ClientError, "reason" | "message">);

const report = (one: Report): void => void process.send!(one);
process.on("disconnect", () => process.exit());
const bundle = new URL("../../../bundle/embedded.js", import.meta.url);
const { open } = (await import(bundle.href)) as typeof Embedded;
const { client, close } = await open(process.argv[2]!, {
  shared: true,
  log({ message }) {
    if (message === "this process owns the shared database") report({ type: "owns" });
  },
});

const transactions = new Map<bigint, Transaction>();
const database = {
  close,
  timestamp: () => client.timestamp(),
  async begin(options: TransactionOptions): Promise<bigint> {
    const transaction = await client.begin(options);
    transactions.set(transaction.startTs, transaction);
    return transaction.startTs;
  },
  async watch(from: bigint): Promise<void> {
    for await (const { commitTs, changes } of client.watch({ from })) {
      const keys = changes.map(({ key }) => new TextDecoder().decode(key));
      report({ type: "changed", changes: keys.map((key) => `${commitTs} ${key}`) });
    }
  },
};

process.on("message", ({ id, startTs, method, args }: Call) => {
  const target = startTs === undefined ? database : transactions.get(startTs)!;
  const run = Reflect.get(target, method) as (...given: unknown[]) => Promise<unknown>;
  run.call(target, ...args).then(
    (value) => report({ type: "returned", id, value }),
    ({ reason, message }: ClientError) => report({ type: "threw", id, reason, message }),
  );
});
report({ type: "opened" });
