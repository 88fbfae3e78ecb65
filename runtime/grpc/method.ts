/**
 * What the gRPC layer needs to know of a method: its path, how its messages are encoded, and which
 * sides stream. The service tables of `engine/protocol` have this shape.
 */
import type { Decoded } from "../../engine/protocol/codec.ts";
import type { Writer } from "../../engine/protocol/writer.ts";

/** The codec of one message type. */
export interface Codec<T> {
  /** Puts `message` in front of what `writer` holds. */
  write(writer: Writer, message: T): void;
  /** May keep views of `bytes`. */
  decode(bytes: Uint8Array, maxFields?: number): Decoded<T>;
}

export interface Method<Request = unknown, Response = unknown> {
  /** For example `/tikvpb.Tikv/RawGet`. */
  readonly path: string;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
  readonly clientStreaming: boolean;
  readonly serverStreaming: boolean;
}

/** A service: its methods by their short names. */
export interface Service {
  /** For example `tikvpb.Tikv`. */
  readonly name: string;
  readonly methods: Readonly<Record<string, Method>>;
}
