/** Estimates the encoded size of a reply without encoding it. */

type Pairs = readonly { readonly key: string; readonly value: Uint8Array }[];

const FIELD_BYTES = 4;

export function replyBytes(response: unknown): number {
  // Gets and scans are nearly all calls, and need no walk over their fields.
  const reply = response as { value?: Uint8Array; kvs?: Pairs; pairs?: Pairs };
  if (reply.value !== undefined) return reply.value.length;
  const pairs = reply.kvs ?? reply.pairs;
  if (pairs === undefined) return sizeOf(response);
  let bytes = 0;
  for (const { key, value } of pairs) bytes += key.length + value.length + 2 * FIELD_BYTES;
  return bytes;
}

function sizeOf(value: unknown): number {
  if (typeof value === "string" || value instanceof Uint8Array) return value.length + FIELD_BYTES;
  if (typeof value !== "object" || value === null) return FIELD_BYTES;
  let bytes = 0;
  for (const field of Object.values(value)) bytes += sizeOf(field);
  return bytes;
}
