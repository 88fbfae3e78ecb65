/** Each sort of call of each tested client, by a title such as `raw get`. No call is retried. */
import { type ClientError, connectRaw, connectTxn } from "../../../client/index.ts";
import { Program } from "./chaos/program.ts";
import type { RealClient } from "./real-client.ts";
import { isSelected, selectedClients } from "./selection.ts";

/** Makes a call on a key, and returns what the program is told, as `chaos/program.ts` has it. */
export type Call = (key: string) => Promise<string>;

export interface Caller {
  readonly calls: Readonly<Record<string, Call>>;
  readonly end: () => unknown;
}

export interface Tested {
  readonly name: string;
  readonly language: RealClient["language"] | "JavaScript";
  readonly connect: (pd: string) => Promise<Caller>;
}

/** `wanted` has parts of names. Without any, all clients are wanted. */
export async function testedClients(): Promise<Tested[]> {
  const own: Tested = { name: "rutile/client", language: "JavaScript", connect: rutileCaller };
  const others = (await selectedClients()).map((client): Tested => ({
    name: client.name,
    language: client.language,
    connect: (pd) => callerOf(client, pd),
  }));
  return isSelected(own.name) ? [own, ...others] : others;
}

async function callerOf(client: RealClient, pd: string): Promise<Caller> {
  const [txn, raw] = [false, true].map((isRaw) => new Program(client, isRaw, pd, true));
  await Promise.all([txn!.connected, raw!.connected]);
  const call =
    (program: Program, words: (key: string) => readonly string[]): Call =>
    async (key) => {
      const { outcome, text } = await program.call(words(key));
      return `${outcome} ${text}`;
    };
  const calls: Record<string, Call> = {};
  for (const mode of client.commitModes)
    calls[`commit, ${mode}`] = call(txn!, (key) => ["append", mode, "x", key]);
  for (const mode of client.rawModes) calls[`raw ${mode}`] = call(raw!, (key) => [mode, "x", key]);
  calls["raw delete"] = call(raw!, (key) => ["delete", key]);
  if (client.language === "Go")
    calls["raw delete-range"] = call(raw!, (key) => ["delete-range", key, `${key}z`]);
  for (const program of [txn!, raw!]) {
    const sort = program === raw ? "raw " : "";
    calls[`${sort}get`] = call(program, (key) => ["get", key]);
    calls[`${sort}batch-get`] = call(program, (key) => ["batch-get", key]);
    calls[`${sort}scan`] = call(program, (key) => ["scan", key, `${key}z`]);
  }
  return { calls, end: () => [txn!.end(), raw!.end()] };
}

function rutileCaller(pd: string): Promise<Caller> {
  const [txn, raw] = [connectTxn(pd), connectRaw(pd)];
  const call =
    (make: (key: string) => Promise<unknown>): Call =>
    (key) =>
      make(key).then(
        () => "ok",
        (error: ClientError) => `${error.name} ${error.reason}: ${error.message}`,
      );
  const commit = (options: object): Call =>
    call((key) => txn.client.transaction((t) => t.put(key, "x"), options));
  const scan =
    (client: typeof txn.client | typeof raw.client): Call =>
    async (key) => {
      let found = "";
      const read = async (): Promise<void> => {
        for await (const pair of client.scan({ start: key, end: `${key}z` }))
          found += ` ${Buffer.from(pair.key).toString()}=${Buffer.from(pair.value).toString()}`;
      };
      return (await call(read)(key)) + found;
    };
  const calls = {
    "commit, one phase": commit({ onePC: true }),
    "commit, asynchronous": commit({ onePC: false, asyncCommit: true }),
    "commit, two phases": commit({ onePC: false, asyncCommit: false }),
    "commit, pessimistic": commit({ pessimistic: true }),
    get: call((key) => txn.client.get(key)),
    "batch-get": call((key) => txn.client.batchGet([key])),
    scan: scan(txn.client),
    "raw put": call((key) => raw.client.put(key, "x")),
    "raw batch-put": call((key) => raw.client.batchPut([[key, "x"]])),
    "raw swap": async (key: string) => {
      let isSwapped = true;
      const text = await call(
        async () => ({ swapped: isSwapped } = await raw.client.compareAndSwap(key, undefined, "x")),
      )(key);
      return isSwapped ? text : `ok ${key}=x`;
    },
    "raw delete": call((key) => raw.client.delete(key)),
    "raw get": call((key) => raw.client.get(key)),
    "raw scan": scan(raw.client),
  };
  return Promise.resolve({ calls, end: () => [txn.close(), raw.close()] });
}
