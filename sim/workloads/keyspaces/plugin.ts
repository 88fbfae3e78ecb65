/** A coprocessor plugin that writes one pair and then lists all that it can see. */
import { inRange, Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyValue } from "../../../engine/client/bytes.ts";
import type { RawClient } from "../../../engine/client/raw-client.ts";
import type { PluginCall } from "../../../engine/plugin/types.ts";
import type { Plugins } from "../../kernel/machines/plugins.ts";
import { PATIENCE } from "../library.ts";

type Pair = readonly [key: Key, value: Key];

export const TENANT_PLUGINS: Plugins = new Map([
  ["put-and-list", { version: "1.0.0", satisfies: () => true, run }],
]);

async function run({ ranges, data, storage }: PluginCall): Promise<string> {
  const [key, value] = JSON.parse(keyFromBytes(data)) as Pair;
  if (inRange(key, keyFromBytes(ranges[0]!.start), keyFromBytes(ranges[0]!.end)))
    await storage.put(key, keyToBytes(value));
  const pairs: Pair[] = [];
  for await (const pair of storage.scan())
    pairs.push([keyFromBytes(pair.key), keyFromBytes(pair.value)]);
  return JSON.stringify(pairs);
}

/** Calls the plugin on the whole keyspace of `raw`. */
export async function putAndList(
  raw: RawClient,
  key: string,
  value: Uint8Array,
): Promise<KeyValue[]> {
  const request: Pair = [Key(key), keyFromBytes(value)];
  const options = { data: JSON.stringify(request), timeoutMs: PATIENCE.timeoutMs };
  const pairs: Pair[] = [];
  for await (const { data } of raw.coprocessor("put-and-list", options))
    pairs.push(...(JSON.parse(keyFromBytes(data)) as Pair[]));
  return pairs.map((pair) => ({
    key: keyToBytes(pair[0]).slice(),
    value: keyToBytes(pair[1]).slice(),
  }));
}
