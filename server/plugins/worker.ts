/** The entry point of a plugin worker: loads all plugins, then runs one call at a time. */
import { pathToFileURL } from "node:url";
import { parentPort, workerData } from "node:worker_threads";
import { runPlugin } from "./core/run.ts";
import type { StoragePort } from "./core/storage.ts";
import type { LoadedPlugin } from "../../client/core/raw/plugin-types.ts";
import {
  RawCoprocessorRequest,
  RawCoprocessorResponse,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../engine/protocol/services.ts";
import { codecsOf, decode, type FromWorker, type PluginFiles, type ToWorker } from "./messages.ts";
import { validatePlugin } from "./validate.ts";

const post = (message: FromWorker): void => parentPort!.postMessage(message, []);

const plugins = new Map<string, LoadedPlugin>();
for (const [name, path] of workerData as PluginFiles) {
  const exports: object = await import(pathToFileURL(path).href).catch((error: unknown) => {
    throw new Error(`${path}: ${String(error)}`);
  });
  plugins.set(name, validatePlugin(path, exports));
}

let onResponse: ((bytes: Uint8Array) => void) | undefined;

const storage: StoragePort = ({ method, request }) =>
  new Promise((resolve) => {
    const codecs = codecsOf(method);
    onResponse = (bytes) => resolve(decode(codecs.response, bytes) as TikvReply["response"]);
    post({ type: "storage", method, bytes: codecs.request.encode(request) });
  });

async function run(request: RawCoprocessorRequest): Promise<void> {
  const response = await runPlugin(plugins.get(request.coprName)!, request, storage);
  post({ type: "result", bytes: RawCoprocessorResponse.encode(response) });
}

parentPort!.on("message", ({ type, bytes }: ToWorker) => {
  if (type === "run") void run(decode(RawCoprocessorRequest, bytes));
  else onResponse?.(bytes);
});
post({ type: "ready" });
