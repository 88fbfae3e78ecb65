/** What a coprocessor plugin exports and is given (docs/build/plugins.md). */
import type { BytesLike, KeyValue } from "../bytes.ts";

/** The exports of a plugin module. */
export interface CoprocessorPlugin {
  /** A semantic version, which clients can require; `0.0.0` by default. */
  readonly version?: string;
  /** Handles one call. The result is the reply, and a thrown error becomes the client's error. */
  readonly run: (call: PluginCall) => Promise<BytesLike | void> | BytesLike | void;
}

/** One call of a plugin, in one region. */
export interface PluginCall {
  /** All inside one region. An empty `end` is no bound. */
  readonly ranges: readonly { readonly start: Uint8Array; readonly end: Uint8Array }[];
  /** The client's argument. */
  readonly data: Uint8Array;
  /** Reads and writes that region. */
  readonly storage: PluginStorage;
}

/** The raw keys of the call's region. Each operation, and each page of a scan, is linearizable. */
export interface PluginStorage {
  /** Undefined if the key does not exist. */
  get(key: BytesLike): Promise<Uint8Array | undefined>;
  /** The pairs of those keys that exist. */
  batchGet(keys: readonly BytesLike[]): Promise<readonly KeyValue[]>;
  /** Scans `range`, or by default all ranges of the call. */
  scan(range?: PluginRange): AsyncGenerator<KeyValue, void, undefined>;
  /** Resolves when the write is committed. */
  put(key: BytesLike, value: BytesLike): Promise<void>;
  /** Writes all pairs in one request. */
  batchPut(pairs: readonly (readonly [BytesLike, BytesLike])[]): Promise<void>;
  /** Deleting a missing key is no error. */
  delete(key: BytesLike): Promise<void>;
  /** Deletes all keys in one request. */
  batchDelete(keys: readonly BytesLike[]): Promise<void>;
  /** The range must lie inside the region. */
  deleteRange(range: PluginRange): Promise<void>;
}

/** A range of raw keys. */
export interface PluginRange {
  /** Inclusive. */
  readonly start: BytesLike;
  /** Exclusive; empty for no bound. */
  readonly end: BytesLike;
}

/** A plugin that has been validated. */
export interface LoadedPlugin extends Required<CoprocessorPlugin> {
  readonly satisfies: (requirement: string) => boolean;
}
