/** HTTP requests to other nodes. Each has a connection of its own, and a bound on its reply. */
import type { IncomingHttpHeaders, IncomingMessage, OutgoingHttpHeaders } from "node:http";
import { request as requestSecure, type RequestOptions } from "node:https";
import { http } from "../builtins.ts";
import { lookup, withLookupDelay } from "../network/lookup.ts";

export type HttpCall = {
  readonly method?: string | undefined;
  /** With the query. It is sent as it is, without normalization. */
  readonly path: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string | undefined;
  readonly tls: RequestOptions | undefined;
  readonly signal?: AbortSignal | undefined;
  /** A longer body fails the request. */
  readonly maxBytes: number;
  // A limit for the whole exchange, or for each period in which no byte arrives.
} & ({ readonly timeoutMs: number } | { readonly idleMs: number });

export interface HttpReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Reading it to its end, or ending the loop over it, closes the connection. */
  readonly body: AsyncIterable<Buffer>;
}

/** Resolves when the headers have arrived, whatever the status. */
export function sendHttp(origin: string, call: HttpCall): Promise<HttpReply> {
  const { method, path, headers = {}, body, tls, signal, maxBytes } = call;
  return new Promise((resolve, reject) => {
    const timeout = "idleMs" in call ? call.idleMs : undefined;
    const options = { method, path, headers, signal, timeout, agent: false, lookup };
    const outgoing =
      tls === undefined
        ? http().request(origin, options)
        : requestSecure(origin, { ...options, ...tls });
    let response: IncomingMessage | undefined;
    const timeOut = (ms: number): void => {
      const error = new Error(withLookupDelay(`no reply in ${ms} ms`, new URL(origin).host));
      (response ?? outgoing).destroy(error);
    };
    if ("idleMs" in call) outgoing.once("timeout", () => timeOut(call.idleMs));
    else {
      const timer = setTimeout(timeOut, call.timeoutMs, call.timeoutMs);
      outgoing.once("close", () => clearTimeout(timer));
    }
    outgoing.on("error", reject).once("response", (incoming) => {
      response = incoming;
      const { statusCode: status = 0, headers: received } = incoming;
      resolve({ status, headers: received, body: bounded(incoming, maxBytes) });
    });
    outgoing.end(body);
  });
}

/** As `sendHttp`, with the whole body as UTF-8. */
export async function fetchText(
  origin: string,
  call: HttpCall,
): Promise<{ readonly status: number; readonly text: string }> {
  const { status, body } = await sendHttp(origin, call);
  const chunks: Buffer[] = [];
  for await (const chunk of body) chunks.push(chunk);
  return { status, text: Buffer.concat(chunks).toString() };
}

async function* bounded(body: AsyncIterable<Buffer>, maxBytes: number): AsyncGenerator<Buffer> {
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > maxBytes) throw new Error(`the reply exceeds ${maxBytes} bytes`);
    yield chunk;
  }
}
