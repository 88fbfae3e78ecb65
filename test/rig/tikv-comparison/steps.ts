/**
 * The requests of the comparison and their replies, as JSON. A request names its keys and
 * timestamps by the symbols of `symbols.ts`, so one list of steps runs on any cluster at any time.
 */
import type { ChangeDataRequest } from "../../../engine/protocol/gen/cdcpb.ts";
import type {
  KeyspaceMethods,
  PdMethods,
  TikvUnaryMethods,
} from "../../../engine/protocol/services.ts";

export type Json = string | number | boolean | null | readonly Json[] | JsonObject;

export interface JsonObject {
  readonly [name: string]: Json | undefined;
}

/**
 * A protobuf message as JSON. Bytes are strings with one character for each byte, an enum's value
 * is its name, and fields with their default value are left out.
 */
export type Written<T> = T extends string | Uint8Array
  ? string
  : T extends bigint | number
    ? number | string
    : T extends boolean
      ? boolean
      : T extends readonly (infer Item)[]
        ? readonly Written<Item>[]
        : T extends { readonly case: infer Name; readonly value: infer Value }
          ? { readonly case: Name; readonly value: Written<Value> }
          : { readonly [Name in keyof T]?: Written<NonNullable<T[Name]>> | undefined };

export type StoreMethod = keyof TikvUnaryMethods;
export type StoreRequest<M extends StoreMethod> = Written<TikvUnaryMethods[M]["request"]>;
export type StoreReply<M extends StoreMethod> = Written<TikvUnaryMethods[M]["response"]>;

type PlacementMethods = PdMethods & KeyspaceMethods;
export type PlacementMethod = keyof PlacementMethods;
export type PlacementRequest<M extends PlacementMethod> = Written<PlacementMethods[M]["request"]>;

export type StoreCall<M extends StoreMethod = StoreMethod> = {
  [Method in M]: { readonly method: Method; readonly request: StoreRequest<Method> };
}[M];

export interface StoreOptions {
  /** The call goes to the region of this key. By default that is `@`. */
  readonly at?: string;
  /** The call is not repeated with a new route if the store refuses its route. */
  readonly keepsRoute?: true;
  /** A field of the route that the context leaves out. */
  readonly without?: "peer" | "regionEpoch";
  /** The next step does not wait for the reply. The step `join` has it. */
  readonly isBackground?: true;
  /** The call is repeated until its reply has this field. */
  readonly until?: string;
  /** The call is repeated after any region error. */
  readonly awaitsRegion?: true;
  /** For a query whose rows have no order: the number of its columns. The rows are then sorted. */
  readonly unorderedWidth?: number;
}

export type StoreStep = { readonly kind: "store" } & StoreCall & StoreOptions;

export interface PlacementStep {
  readonly kind: "pd";
  readonly method: PlacementMethod;
  readonly request: JsonObject;
  readonly withoutHeader?: true;
}

/** `STORE` and `REGION` in the texts of these two steps stand for ids. */
export interface HttpStep {
  readonly kind: "http";
  /** A method and a path. One that does not begin with `/` lies below `/pd/api/v1/`. */
  readonly line: string;
  readonly body?: Json;
  /** The values of the reply are compared too, and not only their names and types. */
  readonly isExact?: true;
}

export interface CtlStep {
  readonly kind: "pd-ctl";
  readonly line: string;
}

export type Step = {
  /** Names a fixed request in reports and causes. */
  readonly label?: string;
} & (
  | StoreStep
  | PlacementStep
  | HttpStep
  | CtlStep
  /** Has the reply of the oldest call in the background. */
  | { readonly kind: "join" }
  /** One message of `BatchCommands`, with these calls and an empty command. */
  | { readonly kind: "batch"; readonly calls: readonly StoreCall[] }
  /** Opens a change feed, and has its first rows or its error. The bounds are user keys. */
  | { readonly kind: "subscribe"; readonly request: Written<ChangeDataRequest> }
  /** Has the feed's next rows, up to the commit of a key, a resolved timestamp or an error. */
  | { readonly kind: "events"; readonly untilKey?: string; readonly untilResolved?: string }
  /** Waits until the placement driver knows the leader of a region that starts at this key. */
  | { readonly kind: "border"; readonly key: string }
  | { readonly kind: "pause"; readonly ms: number }
);

export interface Exchange {
  readonly step: Step;
  readonly reply: JsonObject;
}

/** Gives steps, and may choose each by the earlier replies. */
export type Script = Iterator<Step, void, JsonObject>;

export interface Setting {
  /** The row of the report that counts these requests. */
  readonly part: string;
  /** The first bytes of each key. A number follows, so that no two cases share a key. */
  readonly keyHead: string;
  /** This many timestamps lie minutes back, a second apart. Later ones come from the oracle. */
  readonly pastTimestamps: number;
  /** A generated case depends on no other, so it can be shrunk. */
  readonly isGenerated: boolean;
  /** Each call that `BatchCommands` can carry is sent through it. */
  readonly isBatched?: boolean;
  readonly apiVersion?: "V2";
}

export interface Case extends Setting {
  readonly script: Script;
}

/** A case as one system has answered it. */
export interface Transcript extends Setting {
  readonly number: number;
  readonly exchanges: readonly Exchange[];
}

/** An id that no store, region or peer has. */
export const UNKNOWN_ID = 99_999;

export const store = <M extends StoreMethod>(
  method: M,
  request: StoreRequest<M>,
  options: StoreOptions = {},
): StoreStep => ({ kind: "store", method, request, ...options }) as StoreStep;

/** In a script, `yield* ask(…)` sends a call and gives its reply. */
export function* ask<M extends StoreMethod>(
  method: M,
  request: StoreRequest<M>,
): Generator<Step, StoreReply<M>, JsonObject> {
  return (yield store(method, request)) as StoreReply<M>;
}

export const labelled = (label: string, step: Step): Step => ({ label, ...step });

/** Fixed requests, which may depend on those of earlier cases. */
export const fixedCase = (
  part: string,
  steps: readonly Step[],
  more: Partial<Setting> = {},
): Case => ({
  part,
  keyHead: "e",
  pastTimestamps: 0,
  isGenerated: false,
  ...more,
  script: steps.values(),
});

export const isObject = (value: Json | undefined): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value);

export const isList = (value: Json | undefined): value is readonly Json[] => Array.isArray(value);

/** On one line, without the quotes around names. */
export const show = (value: unknown): string =>
  JSON.stringify(value)?.replace(/"(\w+)":/g, "$1:") ?? "absent";

/** A step without its request. */
export function titleOf(step: Step): string {
  const what = "method" in step ? step.method : "line" in step ? step.line : step.kind;
  return [step.kind === "pd-ctl" && "pd-ctl", what, step.label].filter(Boolean).join(" ");
}
