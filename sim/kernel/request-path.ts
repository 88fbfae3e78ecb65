/** The hooks by which `sim/cluster/service/` takes over the calls of a run. */
import type { Context } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { RegionError } from "../../engine/region/errors.ts";
import { perRun, type PerRun } from "./run-state.ts";
import type { Call, Machine, StoreMachine } from "./world.ts";

export interface RequestPath {
  /** Replaces `sendRequest`. */
  send(call: Call, timeoutUs: number): void;
  /** The caller's signal has ended the call. */
  abort(call: Call): void;
  /** The call has reached a running server. */
  serve(call: Call): void;
  cancel(call: Call): void;
  /** Runs admission before a store's step. True if another step must follow. */
  admit(store: StoreMachine): boolean;
  /** May abort the stream before its server reads the request. */
  checkStream(stream: ServedStream, request: unknown): void;
  /** The error with which the store refuses a request of one of its own jobs, if it does. */
  refusal(
    store: StoreMachine,
    job: InternalJob,
    context: Context | undefined,
  ): RegionError | undefined;
}

export type InternalJob = "import" | "plugin" | "BR" | "GC" | "backup";

/** The server's side of a stream. */
export interface ServedStream {
  readonly from: number;
  readonly machine: Machine;
  isOpen(): boolean;
  abort(code: number, message: string): void;
}

/** Without a path, a call goes straight into its server's inbox. */
export const serviceOf: PerRun<{ path: RequestPath | undefined }> = perRun(() => ({
  path: undefined,
}));
