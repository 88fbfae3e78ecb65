/** The checks of RFC 9113 that need no state: the shape of frames, settings and request headers. */
import { ConnectionError } from "./connection-error.ts";
import * as frames from "./frames.ts";
import type { Frame } from "./frames.ts";
import type { Headers } from "./hpack.ts";

export function protocolError(message: string): never {
  throw new ConnectionError(frames.PROTOCOL_ERROR, message);
}

/** Checks the length and the stream id of a control frame (section 6). */
export function checkFrame(frame: Frame): void {
  const { type, flags, stream, payload } = frame;
  const { length } = payload;
  switch (type) {
    case frames.PRIORITY:
      check(frame, "PRIORITY", stream !== 0, length === 5);
      return checkPriority(stream, payload);
    case frames.RST_STREAM:
      return check(frame, "RST_STREAM", stream !== 0, length === 4);
    case frames.SETTINGS: {
      const fits = (flags & frames.ACK) === 0 ? length % 6 === 0 : length === 0;
      return check(frame, "SETTINGS", stream === 0, fits);
    }
    case frames.PUSH_PROMISE:
      return protocolError("PUSH_PROMISE from a client");
    case frames.PING:
      return check(frame, "PING", stream === 0, length === 8);
    case frames.GOAWAY:
      return check(frame, "GOAWAY", stream === 0, length >= 8);
    case frames.WINDOW_UPDATE:
      return check(frame, "WINDOW_UPDATE", true, length === 4);
    default:
      return undefined;
  }
}

function check(frame: Frame, name: string, isStreamValid: boolean, isLengthValid: boolean): void {
  if (!isStreamValid) protocolError(`${name} on stream ${frame.stream}`);
  if (isLengthValid) return;
  throw new ConnectionError(frames.FRAME_SIZE_ERROR, `${name} of ${frame.payload.length} bytes`);
}

export function checkPriority(stream: number, priority: Buffer): void {
  const parent = priority.readUInt32BE(0) & frames.MAX_WINDOW;
  if (parent === stream) protocolError(`stream ${stream} depends on itself`);
}

export function checkWindow(bytes: number): void {
  if (bytes <= frames.MAX_WINDOW) return;
  throw new ConnectionError(frames.FLOW_CONTROL_ERROR, "flow-control window exceeds 2^31 - 1");
}

export function checkSetting(id: number, value: number): void {
  if (id === frames.INITIAL_WINDOW_SIZE) checkWindow(value);
  if (id === frames.ENABLE_PUSH && value > 1) protocolError(`invalid ENABLE_PUSH ${value}`);
  if (id === frames.MAX_FRAME_SIZE && (value < frames.DEFAULT_MAX_PAYLOAD || value > 0xffffff)) {
    protocolError(`invalid MAX_FRAME_SIZE ${value}`);
  }
}

/** Sections 8.2.2 and 8.3.1. The HPACK decoder has checked names, order and duplicates. */
export const isValidRequest = (headers: Headers): boolean =>
  headers[":method"] !== undefined &&
  headers[":scheme"] !== undefined &&
  (headers[":path"] ?? "") !== "" &&
  (headers["te"] ?? "trailers") === "trailers" &&
  (headers[":status"] ??
    headers["connection"] ??
    headers["keep-alive"] ??
    headers["proxy-connection"] ??
    headers["transfer-encoding"] ??
    headers["upgrade"]) === undefined;

export const areValidTrailers = (headers: Headers): boolean =>
  Object.keys(headers).every((name) => !name.startsWith(":"));
