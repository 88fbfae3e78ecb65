/**
 * The console: a client whose operations somebody types. It is a node of the network like any
 * other, with the client library as users have it, so links to it can be cut too.
 */
import { keyToBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { type BytesLike, keyOf } from "../../../client/core/bytes.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { readUtf8 } from "../../../engine/protocol/utf8.ts";
import type { World } from "../../kernel/world.ts";
import { join } from "../../workloads/async-client.ts";
import { nameStoresIn } from "../proptest/store-names.ts";
import { CONSOLE_NAME, describeUserAction, type Mode, type Operation } from "./user-action.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import { activeRecorder } from "../../runs/timeline/recorder.ts";

/** Pairs that a scan gives at most. */
export const MOST_PAIRS = 20;

/** What the console asked for, and the answer. Mutable until it is over. */
export interface ConsoleResult {
  readonly operation: Operation;
  readonly beginUs: number;
  /** Undefined while nothing is known. */
  endUs: number | undefined;
  end: "open" | "answered" | "refused" | "unknown";
  /** The answer, or why there is none. */
  text: string;
}

/** One for each cluster. */
export interface Console {
  readonly results: ConsoleResult[];
  readonly raw: RawClient;
  readonly transactional: TxnClient;
}

export function consoleOf(world: World): Console {
  const ports = join(world, CONSOLE_NAME);
  const endpoints = endpointsOf(world);
  return {
    results: [],
    raw: new RawClient(new Cluster(ports, endpoints, "raw")),
    transactional: new TxnClient(new Cluster(ports, endpoints, "transactional")),
  };
}

/** Begins an operation; what comes of it is noted where it is known. */
export function begin(world: World, console: Console, operation: Operation): void {
  const result: ConsoleResult = {
    operation,
    beginUs: world.timeUs,
    endUs: undefined,
    end: "open",
    text: "",
  };
  console.results.push(result);
  const settled = (end: ConsoleResult["end"], text: string): void => {
    const endUs = world.timeUs;
    Object.assign(result, { endUs, end, text });
    const whole = `${describeUserAction(operation)}${text === "" ? "" : `: ${text}`}`;
    const noted = { client: CONSOLE_NAME, beginUs: result.beginUs, endUs, text: whole, end };
    activeRecorder(world)?.operations.push(noted);
  };
  world.needsDrain = true;
  void carriedOut(console, operation).then(
    (text) => settled("answered", text),
    (error: unknown) => {
      nameStoresIn(world, error);
      const reason = error instanceof ClientError ? error.reason : "refused";
      const isOpen = reason === "undetermined" || (reason === "timeout" && isWrite(operation));
      settled(
        isOpen ? "unknown" : "refused",
        error instanceof Error ? error.message : String(error),
      );
    },
  );
}

const isWrite = ({ type }: Operation): boolean => type === "put" || type === "delete";

function carriedOut({ raw, transactional }: Console, operation: Operation): Promise<string> {
  if (operation.mode === "raw") return operateOn(raw, operation);
  return transactional.transaction((transaction) => operateOn(transaction, operation));
}

async function operateOn(keys: RawClient | Transaction, operation: Operation): Promise<string> {
  const key = stored(operation.mode, operation.key);
  switch (operation.type) {
    case "put":
      await keys.put(key, operation.value);
      return "written";
    case "delete":
      await keys.delete(key);
      return "deleted";
    case "get":
      return valueText(await keys.get(key));
    default:
      return pairsText(operation.mode, keys.scan(range(key)));
  }
}

/**
 * Raw and transactional keys share one space: each has its part, apart from other clients' keys.
 */
const stored = (mode: Mode, key: string): string => `${PREFIXES[mode]}${key}`;

const PREFIXES: Readonly<Record<Mode, string>> = { raw: "k/", transactional: "x/" };

const range = (
  key: string,
): { readonly start: string; readonly end: BytesLike; readonly limit: number } => ({
  start: key,
  end: keyToBytes(prefixEnd(keyOf(key))),
  limit: MOST_PAIRS + 1,
});

const text = (bytes: Uint8Array): string =>
  readUtf8(bytes, 0, bytes.length) ?? `${bytes.length} bytes`;

const valueText = (value: Uint8Array | undefined): string =>
  value === undefined ? "nothing" : text(value);

async function pairsText(
  mode: Mode,
  pairs: AsyncIterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>,
): Promise<string> {
  const found: string[] = [];
  for await (const { key, value } of pairs) {
    found.push(`${text(key).slice(PREFIXES[mode].length)} = ${text(value)}`);
  }
  if (found.length > MOST_PAIRS) found[MOST_PAIRS] = `… (only the first ${MOST_PAIRS} keys)`;
  return found.length === 0 ? "nothing" : found.join(", ");
}
