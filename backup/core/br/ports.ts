/**
 * What the services for BR need of their host. They run beside a store and are its clients, so the
 * store's state machine knows nothing of SST files or external storage.
 */
import type { Clock, Signal } from "../../../client/core/ports.ts";
import type { CipherInfo, StorageBackend } from "../../../engine/protocol/gen/brpb.ts";
import type {
  ImportCall,
  ImportReply,
  TikvCall,
  TikvReply,
} from "../../../engine/protocol/services.ts";
import { CANCELLED } from "../../../engine/protocol/status.ts";
import type { StreamEffect } from "../../../engine/protocol/stream.ts";
import type { StoreState } from "../../../engine/store/state.ts";

/** A failure that ends a call. `code` is a gRPC status. */
export class BrError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function checkSignal({ aborted }: Signal): void {
  if (aborted) throw new BrError(CANCELLED, "the call was cancelled");
}

export interface BrPorts {
  readonly store: LocalStore;
  /** Throws a `BrError` unless the store's configuration allows it. */
  readonly storage: (backend: StorageBackend | undefined, signal: Signal) => ExternalStorage;
  readonly clock: Clock & { wallMs(): number };
  readonly crypto: Crypto;
  readonly codecs: Codecs;
}

export interface LocalStore {
  state(): StoreState;
  /** Rejects with a `BrError` if the store refuses the call. */
  call(call: TikvCall): Promise<TikvReply["response"]>;
  /** Opens a stream, and returns the way to pass its further events to the store. */
  stream(
    first: ImportCall,
    perform: (effect: StreamEffect<ImportReply>) => void,
  ): (event: StreamEvent) => void;
}

export type StreamEvent =
  | { readonly event: "message"; readonly call: ImportCall }
  | { readonly event: "half_closed" | "cancelled" };

/** Failures are `BrError`s. */
export interface ExternalStorage {
  /** At most `maxBytes`, by default from the start; undefined if the file is absent. */
  read(name: string, maxBytes: number, offset?: number): Promise<Uint8Array | undefined>;
  /** Undefined if the file is absent. */
  size(name: string): Promise<number | undefined>;
  /** Atomic and durable. */
  write(name: string, bytes: Uint8Array): Promise<void>;
}

export interface Crypto {
  sha256(bytes: Uint8Array): Promise<Uint8Array>;
  /** Encrypts or decrypts. */
  aesCtr(cipher: CipherInfo, iv: Uint8Array, bytes: Uint8Array): Promise<Uint8Array>;
  randomBytes(count: number): Uint8Array;
}

export interface Codecs {
  readonly zstd: (bytes: Uint8Array) => Uint8Array;
  /** These two return undefined for malformed input. `size` is that of the expected result. */
  readonly unzstd: (bytes: Uint8Array, size: number) => Uint8Array | undefined;
  readonly unsnappy: (bytes: Uint8Array) => Uint8Array | undefined;
}

export interface BrConfig {
  /** Ranges that are backed up at once. */
  readonly backupThreads: number;
  /** Ingestions that read files at once. */
  readonly importThreads: number;
  /** Bytes of keys and values after which a backup begins new files. */
  readonly fileBytes: number;
  /** Bytes of one scan or one message to the store. */
  readonly pageBytes: number;
  /** Bytes of a file that a restore reads at once. */
  readonly chunkBytes: number;
  /** A backup up to this size is verified as a whole before a file of it is ingested. */
  readonly verifyBytes: number;
}

export const DEFAULT_BR: BrConfig = {
  backupThreads: 2,
  importThreads: 2,
  fileBytes: 32 << 20,
  pageBytes: 256 << 10,
  chunkBytes: 8 << 20,
  verifyBytes: 16 * 2 ** 30,
};
