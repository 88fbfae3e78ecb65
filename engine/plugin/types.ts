/** What a coprocessor plugin exports and is given (docs/plugins.md). */
import type { BytesLike, KeyValue } from "../client/bytes.ts";

export interface CoprocessorPlugin {
  /** A semantic version, which clients can require; `0.0.0` by default. */
  readonly version?: string;
  /** Its result is the reply. What it throws is the client's error. */
  readonly run: (call: PluginCall) => Promise<BytesLike | void> | BytesLike | void;
}

export interface PluginCall {
  /** All inside one region. An empty `end` is no bound. */
  readonly ranges: readonly { readonly start: Uint8Array; readonly end: Uint8Array }[];
  /** The client's argument. */
  readonly data: Uint8Array;
  readonly storage: PluginStorage;
}

/** The raw keys of the call's region. Each operation, and each page of a scan, is linearizable. */
export interface PluginStorage {
  get(key: BytesLike): Promise<Uint8Array | undefined>;
  batchGet(keys: readonly BytesLike[]): Promise<readonly KeyValue[]>;
  /** Scans `range`, or by default all ranges of the call. */
  scan(range?: PluginRange): AsyncGenerator<KeyValue, void, undefined>;
  put(key: BytesLike, value: BytesLike): Promise<void>;
  batchPut(pairs: readonly (readonly [BytesLike, BytesLike])[]): Promise<void>;
  delete(key: BytesLike): Promise<void>;
  batchDelete(keys: readonly BytesLike[]): Promise<void>;
  deleteRange(range: PluginRange): Promise<void>;
}

export interface PluginRange {
  readonly start: BytesLike;
  /** Exclusive; empty for no bound. */
  readonly end: BytesLike;
}

/** A plugin that has been validated. */
export interface LoadedPlugin extends Required<CoprocessorPlugin> {
  readonly satisfies: (requirement: string) => boolean;
}
