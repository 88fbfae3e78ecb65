/** Embedded databases in scratch directories. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { ClientError, type Database, open, type OpenOptions } from "../../../embedded/index.ts";

const root = mkdtempSync(join(tmpdir(), "rutile-embedded-"));
process.on("exit", () => rmSync(root, { recursive: true }));
export const scratch = (): string => mkdtempSync(join(root, "db-"));

export const text = (bytes: Uint8Array | undefined): string | undefined =>
  bytes && new TextDecoder().decode(bytes);
export const put = ({ client }: Database, key: string, value: string | Uint8Array): Promise<void> =>
  client.transaction((t) => t.put(key, value));
export const get = async ({ client }: Database, key: string): Promise<string | undefined> =>
  text(await client.transaction((t) => t.get(key)));

/** The reason and the message of the `ClientError` with which `work` rejects. */
export async function failureOf(work: Promise<unknown>): Promise<string> {
  const error = await work.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  assert.ok(error instanceof ClientError, `a ClientError, not ${String(error)}`);
  return `${error.reason}: ${error.message}`;
}

export async function using<T>(
  directory: string,
  body: (database: Database) => Promise<T>,
  options?: OpenOptions,
): Promise<T> {
  const database = await open(directory, options);
  return body(database).finally(database.close);
}
