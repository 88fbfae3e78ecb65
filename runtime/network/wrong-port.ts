/**
 * Tells a client that speaks a protocol which the port does not serve what port it has reached. A
 * connection that is only closed looks like one to a server that requires TLS.
 */
import type { Socket } from "node:net";
import type { Protocol } from "./connection-limit.ts";

/** HTTP's "Misdirected Request". */
export const MISDIRECTED = 421;
/** How the text begins. */
export const WRONG_PORT = "wrong port: ";

const PD_PORT = "A placement member's client port is 2379 by default";
/** For the client to read the answer. Unread bytes of its request would reset the connection. */
const LINGER_MS = 1000;
const [SETTINGS, GOAWAY, PROTOCOL_ERROR] = [4, 7, 1];

/** Answers in `spoken`, and closes the connection. Each kind of port serves other protocols. */
export function refuseAtWrongPort(
  socket: Socket,
  spoken: Exclude<Protocol, "peer">,
  servesPeers: boolean,
): void {
  const port = !servesPeers
    ? "a status port"
    : spoken === "http2"
      ? "the peer port of a placement member"
      : "the port of a store";
  const text = `${WRONG_PORT}this is ${port}. ${PD_PORT}`;
  const timer = setTimeout(() => socket.destroy(), LINGER_MS).unref();
  socket.once("close", () => clearTimeout(timer)).on("error", () => undefined);
  socket.resume().end(spoken === "http2" ? goAway(text) : misdirected(text));
}

/** An empty SETTINGS frame, as the server's preface, and GOAWAY with `text` as its debug data. */
function goAway(text: string): Buffer {
  const frame = (type: number, payload: Buffer): Buffer => {
    const header = Buffer.alloc(9);
    header.writeUIntBE(payload.length, 0, 3);
    header[3] = type;
    return Buffer.concat([header, payload]);
  };
  const payload = Buffer.concat([Buffer.alloc(8), Buffer.from(text)]);
  payload.writeUInt32BE(PROTOCOL_ERROR, 4);
  return Buffer.concat([frame(SETTINGS, Buffer.alloc(0)), frame(GOAWAY, payload)]);
}

/** The body is a JSON string, as with the errors of PD's API. */
function misdirected(text: string): string {
  const body = `${JSON.stringify(text)}\n`;
  const headers = `content-type: application/json\r\ncontent-length: ${body.length}\r\nconnection: close`;
  return `HTTP/1.1 ${MISDIRECTED} Misdirected Request\r\n${headers}\r\n\r\n${body}`;
}
