/**
 * Messages between the plugin pool and a worker. Requests and responses travel as protobuf, because
 * cloning a value would copy the whole block or memtable chunk that it is a view of.
 */
import type { StorageCall } from "./core/storage.ts";
import type { MessageCodec } from "../../engine/protocol/codec.ts";
import { type MethodRow, TIKV_SERVICE } from "../../engine/protocol/services.ts";

/** The path of each plugin's module, by name. */
export type PluginFiles = ReadonlyMap<string, string>;

export interface ToWorker {
  readonly type: "run" | "storage_response";
  readonly bytes: Uint8Array;
}

export type FromWorker =
  | { readonly type: "ready" }
  | { readonly type: "storage"; readonly method: StorageCall["method"]; readonly bytes: Uint8Array }
  | { readonly type: "result"; readonly bytes: Uint8Array };

export const codecsOf = (method: StorageCall["method"]): MethodRow<unknown, unknown> =>
  TIKV_SERVICE.methods[method];

export function decode<T>(codec: MessageCodec<T>, bytes: Uint8Array): T {
  const decoded = codec.decode(bytes);
  if (!decoded.ok) throw new Error(`malformed ${codec.name}: ${decoded.reason}`);
  return decoded.value;
}
