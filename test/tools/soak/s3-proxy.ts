/**
 * A proxy before the S3 server, which can be interrupted, and searches uploads for plain values.
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { MARKER } from "./checks.ts";

export const OUTAGES = ["resets connections", "stalls", "answers 503", "loses replies"] as const;
export type Outage = (typeof OUTAGES)[number];

export class S3Proxy {
  outage: Outage | undefined;
  /** Requests that met an outage. */
  interrupted = 0;
  uploadedBytes = 0;
  readonly plainUploads: Set<string> = new Set();
  readonly #target: string;

  constructor(target: string) {
    this.#target = target;
  }

  /** Returns its endpoint. */
  async listen(): Promise<string> {
    const server = createServer((incoming, outgoing) => {
      this.#forward(incoming, outgoing).catch(() => outgoing.destroy());
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  async #forward(incoming: IncomingMessage, outgoing: ServerResponse): Promise<unknown> {
    const { method, url = "", headers } = incoming;
    const { outage } = this;
    if (outage !== undefined) this.interrupted += 1;
    if (outage === "resets connections") return outgoing.destroy();
    const body = await buffer(incoming);
    this.uploadedBytes += body.length;
    if (body.includes(MARKER)) this.plainUploads.add(url);
    if (outage === "stalls") return undefined;
    if (outage === "answers 503") return outgoing.writeHead(503).end();
    const forwarded = request(`${this.#target}${url}`, { method, headers, agent: false });
    forwarded.on("error", () => outgoing.destroy()).end(body);
    const [reply] = (await once(forwarded, "response")) as [IncomingMessage];
    const answer = await buffer(reply);
    if (outage === "loses replies") return outgoing.destroy();
    return outgoing.writeHead(reply.statusCode!, reply.headers).end(answer);
  }
}
