/** What the tests of schemas share. */
import { mock } from "node:test";
import type { TxnClient } from "../../../client/index.ts";

/** A client of one key, for properties that need too many runs for a cluster. */
export function clientOf(cell: { bytes?: Uint8Array }): TxnClient {
  const get = (): Promise<unknown> => Promise.resolve(cell.bytes?.slice());
  const put = (_key: Uint8Array, bytes: Uint8Array): Promise<unknown> =>
    Promise.resolve((cell.bytes = bytes));
  return { get, put } as unknown as TxnClient;
}

/** The warnings of `body`, which are not printed. */
export async function warningsOf(body: () => Promise<unknown>): Promise<string[]> {
  const warnings: string[] = [];
  const emit = mock.method(process, "emitWarning", (text: string) => void warnings.push(text));
  try {
    await body();
  } finally {
    emit.mock.restore();
  }
  return warnings;
}
