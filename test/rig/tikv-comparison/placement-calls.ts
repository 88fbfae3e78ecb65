/** The requests of a case to the placement driver: gRPC, HTTP and the commands of `pd-ctl`. */
import { execFile } from "node:child_process";
import { tmpdir } from "node:os";
import { KEYSPACE_SERVICE, type MethodRow, PD_SERVICE } from "../../../engine/protocol/services.ts";
import { messageOf } from "../protocol/descriptors.ts";
import { CALL_OPTIONS, type Connection } from "./connection.ts";
import { messageFrom, withUnknownFields, writtenReply } from "./messages.ts";
import {
  type CtlStep,
  type HttpStep,
  isList,
  isObject,
  type Json,
  type JsonObject,
  type PlacementStep,
} from "./steps.ts";
import { writtenStatus } from "./store-calls.ts";
import type { Symbols } from "./symbols.ts";

const METHODS = { ...PD_SERVICE.methods, ...KEYSPACE_SERVICE.methods };

/** Replaces `STORE` and `REGION` by their ids. A text that is only such a name becomes a number. */
export const withIds = <Step>(step: Step, ids: { STORE: number; REGION: number }): Step =>
  JSON.parse(JSON.stringify(step), (_, value: unknown) => {
    if (value === "STORE" || value === "REGION") return ids[value];
    if (typeof value !== "string") return value;
    return value.replace("STORE", `${ids.STORE}`).replace("REGION", `${ids.REGION}`);
  }) as Step;

export async function callPlacement(
  connection: Connection,
  symbols: Symbols,
  step: PlacementStep,
): Promise<JsonObject> {
  const row = METHODS[step.method] as MethodRow<unknown, unknown>;
  const hasHeader = messageOf(row.request.name).fields.some(({ name }) => name === "header");
  const header = { clusterId: String(connection.header.clusterId) };
  const written = { ...(hasHeader && !step.withoutHeader && { header }), ...step.request };
  const request = messageFrom(row.request, written, symbols);
  const result = await connection.pd.unary(withUnknownFields(row), request, CALL_OPTIONS);
  if (!result.ok) return writtenStatus(result);
  const reply = writtenReply(row.response, result.response, symbols);
  // These two depend on the moment. A TTL keeps its order of magnitude.
  const { timestamp, ttl } = reply;
  return {
    ...reply,
    timestamp: isObject(timestamp) ? { ...timestamp, logical: undefined } : timestamp,
    ttl: ttl === undefined ? undefined : Number(Number(ttl).toPrecision(1)),
  };
}

export async function fetchRoute(
  pd: string,
  { line, body, isExact }: HttpStep,
): Promise<JsonObject> {
  const [method, path] = line.split(" ") as [string, string];
  const response = await fetch(`http://${pd}${path.startsWith("/") ? "" : "/pd/api/v1/"}${path}`, {
    method,
    body: body === undefined ? null : JSON.stringify(body),
    signal: AbortSignal.timeout(CALL_OPTIONS.timeoutMs!),
  });
  const text = await response.text();
  if (!response.ok) return { status: response.status, message: text.trim().slice(0, 160) };
  return { status: response.status, body: isExact ? parsed(text) : shapeOf(parsed(text)) };
}

/** `pd-ctl` ends with status 0 after a failure, and prints the HTTP status in brackets. */
export function runPdCtl(program: string, pd: string, { line }: CtlStep): Promise<JsonObject> {
  return new Promise((resolve) => {
    const args = ["-u", `http://${pd}`, ...line.split(" ")];
    const child = execFile(program, args, { cwd: tmpdir() }, (error, out, err) => {
      const text = `${out}${err}`.trim();
      const output = parsed(text);
      const hasFailed = typeof output === "string" && /^Failed|^Error|\[[45]\d\d\]/.test(text);
      if (error === null && !hasFailed) return resolve({ body: shapeOf(output) });
      resolve({
        status: Number(/\[([45]\d\d)\]/.exec(text)?.[1] ?? 1),
        message: text.slice(0, 160),
      });
    });
    // pd-ctl reads further arguments from a pipe until it ends.
    child.stdin?.end();
  });
}

function parsed(text: string): Json {
  try {
    return JSON.parse(text) as Json;
  } catch {
    return text;
  }
}

/**
 * The names and types in a JSON value, since most values describe one cluster at one moment. A list
 * becomes `{ "[]": item }`, whose item has the fields of all items. The ids in a map become `ID`.
 */
function shapeOf(value: Json): Json {
  if (value === null) return "null";
  if (isList(value))
    return value.length === 0 ? "empty list" : { "[]": value.map(shapeOf).reduce(merged) };
  if (!isObject(value)) return typeof value;
  return Object.entries(value)
    .map(([name, item]): Json => ({ [/^\d+$/.test(name) ? "ID" : name]: shapeOf(item!) }))
    .reduce(merged, {});
}

function merged(a: Json, b: Json): Json {
  if (!isObject(a) || !isObject(b)) return isObject(b) ? b : a;
  const fields = { ...a };
  for (const [name, item] of Object.entries(b)) fields[name] = merged(a[name] ?? item!, item!);
  return fields;
}
