/** The status codes of gRPC. */

export const OK = 0;
export const CANCELLED = 1;
export const UNKNOWN = 2;
export const INVALID_ARGUMENT = 3;
export const DEADLINE_EXCEEDED = 4;
export const NOT_FOUND = 5;
export const ALREADY_EXISTS = 6;
export const PERMISSION_DENIED = 7;
export const RESOURCE_EXHAUSTED = 8;
export const FAILED_PRECONDITION = 9;
export const ABORTED = 10;
export const OUT_OF_RANGE = 11;
export const UNIMPLEMENTED = 12;
export const INTERNAL = 13;
export const UNAVAILABLE = 14;
export const DATA_LOSS = 15;
export const UNAUTHENTICATED = 16;

/** How a call ended. */
export interface Status {
  readonly code: number;
  readonly message: string;
  /** Set by a client that knows that no server has got the request, or ever will. */
  readonly isUnsent?: true;
}

/** How the text of a refusal for lack of a right begins, also where it is no status. */
export const DENIED = "permission denied";
