/**
 * Infers transactions and snapshot reads from clients' calls. Commit outcomes come from
 * `authors.ts`.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { type Author, type Intent, transactionAuthors } from "../../checkers/authors.ts";
import type { Call, Outcome, World } from "../../kernel/world.ts";
import { nameOf } from "../../kernel/names.ts";
import { clientKeyText } from "../../base/trace/key-text.ts";

/** One transaction. Mutable. */
interface Noted {
  readonly client: number;
  readonly startTs: bigint;
  readonly beginUs: number;
  /** When its last answer came; Infinity before the first. */
  endUs: number;
  readonly read: Set<Key>;
  readonly locked: Set<Key>;
  /** From the least to the greatest key that bounds a scan. */
  scanned: readonly [Key, Key] | undefined;
  commits: boolean;
}

/** Mutable: one for each run that is recorded. */
export interface TransactionNotes {
  /** By client and start timestamp. A process may run several at once. */
  readonly byStart: Map<string, Noted>;
  /** Each client's latest timestamp requests. A blind write makes two. */
  readonly asked: Map<number, readonly Question[]>;
}

/** Mutable: answered with `startTs`, once there is an answer. */
interface Question {
  readonly call: number;
  readonly atUs: number;
  startTs: bigint;
}

export const transactionNotes = (): TransactionNotes => ({
  byStart: new Map(),
  asked: new Map(),
});

export function noteAsked(notes: TransactionNotes, timeUs: number, call: Call): void {
  const { id, from, request } = call;
  const asked = notes.asked.get(from) ?? [];
  if (request.method === "Tso") {
    notes.asked.set(from, [...asked.slice(-1), { call: id, atUs: timeUs, startTs: 0n }]);
  }
  const startTs = startOf(call.request);
  if (startTs === undefined) return;
  const noted = notes.byStart.getOrInsertComputed(`${from} ${startTs}`, () => ({
    client: from,
    startTs,
    beginUs: asked.find((question) => question.startTs === startTs)?.atUs ?? timeUs,
    endUs: Infinity,
    read: new Set<Key>(),
    locked: new Set<Key>(),
    scanned: undefined,
    commits: false,
  }));
  noteKeys(noted, request);
}

function noteKeys(noted: Noted, { method, request }: Call["request"]): void {
  if (method === "KvGet") noted.read.add(request.key);
  else if (method === "KvBatchGet") for (const key of request.keys) noted.read.add(key);
  else if (method === "KvPrewrite") noted.commits = true;
  else if (method === "KvPessimisticLock")
    for (const { key } of request.mutations) noted.locked.add(key);
  else if (method === "KvScan") {
    for (const key of [request.startKey, request.endKey].filter((one) => one !== "")) {
      const [least, greatest] = noted.scanned ?? [key, key];
      noted.scanned = [key < least ? key : least, key > greatest ? key : greatest];
    }
  }
}

export function noteAnswered(
  notes: TransactionNotes,
  timeUs: number,
  call: Call,
  outcome: Outcome,
): void {
  const noted = notes.byStart.get(`${call.from} ${startOf(call.request)}`);
  if (noted !== undefined) noted.endUs = timeUs;
  const asked = notes.asked.get(call.from)?.find((question) => question.call === call.id);
  if (asked === undefined || outcome.type !== "reply" || outcome.reply.method !== "Tso") return;
  const { timestamp } = outcome.reply.response;
  if (timestamp !== undefined) {
    asked.startTs = composeTimestamp(timestamp.physical, timestamp.logical);
  }
}

/** The timestamp at which a call reads, or at which the transaction began that it is part of. */
function startOf({ method, request }: Call["request"]): bigint | undefined {
  if (method === "KvGet" || method === "KvBatchGet" || method === "KvScan") return request.version;
  return method === "KvPessimisticLock" || method === "KvPrewrite"
    ? request.startVersion
    : undefined;
}

/** Describes each transaction with its keys and outcome. */
export const transactionsOf = (world: World, { byStart }: TransactionNotes): NotedOperation[] =>
  [...byStart.values()].map((noted) => {
    const author = transactionAuthors(world).get(noted.startTs);
    const { end, endUs, words } = txnStatusOf(noted, author);
    const acts = actsOf(noted, noted.commits ? author : undefined);
    return {
      client: nameOf(world, noted.client),
      beginUs: noted.beginUs,
      endUs,
      text: `${acts.join("; ")}; begun at ${noted.startTs}${words}`,
      end,
    };
  });

interface TxnStatus extends Pick<NotedOperation, "end" | "endUs"> {
  readonly words: string;
}

function txnStatusOf({ commits, locked, endUs }: Noted, author: Author | undefined): TxnStatus {
  if (!commits) {
    // Locks without a commit mean that it was aborted.
    if (locked.size > 0 && author === undefined)
      return { end: "refused", endUs, words: ", given up" };
    return { end: endUs === Infinity ? "open" : "answered", endUs, words: "" };
  }
  const { reported, reportedUs = endUs } = author ?? {};
  switch (reported?.type) {
    case "committed":
      return { end: "answered", endUs: reportedUs, words: `, committed at ${reported.commitTs}` };
    case "refused":
      return { end: "refused", endUs: reportedUs, words: `, not committed: ${reported.reason}` };
    default:
      return { end: "unknown", endUs: Infinity, words: ", outcome unknown" };
  }
}

/** Lists each key once, under its most significant access. */
function actsOf({ locked, read, scanned }: Noted, author: Author | undefined): string[] {
  const writes = [...(author?.writes ?? [])];
  const written = (type: Intent["type"]): Key[] =>
    writes.flatMap(([key, intent]) => (intent.type === type ? key : []));
  const named = new Set<Key>();
  const acts = (
    [
      ["put", written("put")],
      ["delete", written("delete")],
      ["lock", [...written("lock"), ...locked]],
      ["read", [...read]],
    ] as const
  ).flatMap(([verb, keys]) => {
    const others = keys.filter((key) => !named.has(key));
    for (const key of others) named.add(key);
    return others.length === 0
      ? []
      : `${verb} ${[...new Set(others)].map(clientKeyText).join(", ")}`;
  });
  if (scanned !== undefined) acts.push(`scan ${scanned.map(clientKeyText).join(" to ")}`);
  return acts;
}

/** A client operation with its description. */
export interface NotedOperation {
  readonly client: string;
  readonly beginUs: number;
  readonly endUs: number;
  readonly text: string;
  readonly end: "open" | "answered" | "refused" | "unknown" | "threw";
}
