/** The package as a strict TypeScript program meets it. Wrong types fail the build. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as assert from "uvu/assert";
import type * as api from "../../../client/index.ts";
import { open, type OpenOptions } from "../../../embedded/index.ts";
import type { ScenarioConstraints } from "../../../proptest/arbitrary.ts";
import type * as sim from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";

const test = suite("client: entry points");

/** The options that refuse `undefined`. */
type Strict<T> = T extends unknown
  ? { [K in keyof T]-?: Record<K, undefined> extends Pick<T, K> ? never : K }[keyof T]
  : never;
type Last<F extends (...args: never[]) => unknown> =
  Required<Parameters<F>> extends [...unknown[], infer L] ? NonNullable<L> : never;
type Options =
  | Last<
      api.TxnClient["get" | "put" | "scan" | "watch" | "transaction" | "deleteRange" | "snapshot"]
    >
  | Last<api.RawClient["get" | "put" | "scan"]>
  | api.ConnectOptions
  | OpenOptions
  | sim.SimulationOptions
  | sim.ProcessOptions
  | Last<sim.SimulationError["shrink"]>
  | ScenarioConstraints
  | sim.ScenarioDefinition
  | NonNullable<sim.ScenarioDefinition["cluster"]>
  | Omit<sim.CustomWorkload<undefined>, "operations">
  | Pick<sim.FaultDefinition, "target" | "probability">;

test("every option but a prefix takes undefined, and a value is a body for Response", async () => {
  const strict: Record<Strict<Options>, true> = { prefix: true };
  assert.ok(strict);
  const { client, close } = await open(":memory:");
  try {
    const absent = { signal: undefined, timeoutMs: undefined };
    await client.put("k", "v", absent);
    const value: Uint8Array<ArrayBuffer> | undefined = await client.get("k", absent);
    assert.is(await new Response(value).text(), "v");
    const pairs: Uint8Array<ArrayBuffer>[] = [];
    for await (const pair of client.scan({ ...absent, limit: undefined, after: undefined }))
      pairs.push(pair.key, pair.value);
    assert.is(pairs.length, 2);
    pairs.push((await client.getWithCommitTs("k"))!.value);
    const bytesOf = (change: api.Change): (Uint8Array<ArrayBuffer> | undefined)[] => [
      change.key,
      change.value,
      change.previous,
    ];
    for await (const { changes } of client.watch({ snapshot: true })) {
      assert.equal(changes.flatMap(bytesOf), [pairs[0], pairs[2], undefined]);
      break;
    }
  } finally {
    await close();
  }
});

test("open takes a file URL, and a cancelled call has the signal's reason as its cause", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rutile url "));
  const { client, close } = await open(pathToFileURL(folder));
  try {
    assert.ok(readdirSync(folder).length > 0);
    const cause = new Error("the user has left");
    const error = await client
      .put("k", "v", { signal: AbortSignal.abort(cause) })
      .catch((e: unknown) => e);
    assert.is((error as api.ClientError).reason, "cancelled");
    assert.is((error as api.ClientError).cause, cause);
  } finally {
    await close();
    rmSync(folder, { recursive: true });
  }
  assert.match(await open(new URL("https://example.com/")).then(() => "", String), "a file URL");
});

test("importing the package's bare name fails with its entry points", async () => {
  const program = `import { open } from "${import.meta.resolve("rutile")}";`;
  const url = `data:text/javascript,${encodeURIComponent(program)}`;
  assert.match(await import(url).catch(String), /rutile\/client.*rutile\/embedded.*rutile\/sim/);
});

test.run();
