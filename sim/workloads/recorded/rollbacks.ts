/** Operations of several transactions each, whose rollbacks could replace a needed record. */
import { chance, pick } from "../../base/random.ts";
import type { Mode } from "../library.ts";
import type { Writer } from "./writer.ts";

/** Locks with this TTL have expired when a delayed call arrives. */
const SHORT_TTL_MS = 300;
/** A transaction that takes longer waits for a delayed call. */
const LONG_MS = 500;

const optimistic = ({ options }: Mode, asyncCommit: boolean, onePC: boolean): Mode => ({
  how: "optimistic, of several",
  options: { ...options, pessimistic: false, asyncCommit, onePC },
});

/**
 * A calculated commit timestamp may be the start timestamp of the next transaction. That one is
 * refused for another key and rolled back, so its rollback record belongs where the commit lies.
 */
export async function twins(writer: Writer, drawn: Mode): Promise<void> {
  const isAsync = pick(writer.random, [true, false]);
  const mode = optimistic(drawn, isAsync, !isAsync);
  const key = writer.shared.twins.take(writer.random);
  let first!: Promise<void>;
  await new Promise<void>((isCommitting) => {
    first = writer.transaction(mode, (open) => writer.write(open, key).then(isCommitting));
    first.then(isCommitting, isCommitting);
  });
  await Promise.all([first, fail(writer, mode, key, first)]);
}

/**
 * The prewrite of a primary may arrive late. By then a reader of the other key has rolled the
 * transaction back, and others have left their rollback records on the primary, each of which may
 * replace the one before. The prewrite must still be refused.
 */
export async function relapse(writer: Writer, drawn: Mode): Promise<void> {
  const mode = optimistic(drawn, chance(writer.random, 500_000), false);
  const short: Mode = { ...mode, options: { ...mode.options, lockTtlMs: SHORT_TTL_MS } };
  const key = writer.shared.relapses.take(writer.random);
  const far = `then ${key}`;
  let isOver = false;
  const first = writer
    .transaction(short, (open) => writer.write(open, key).then(() => writer.write(open, far)))
    .then(() => (isOver = true));
  await writer.sleep(LONG_MS);
  if (!isOver) {
    await writer.transaction(mode, (open) => writer.read(open, far, false));
    for (let i = 0; i < 2; i++) await fail(writer, mode, key);
  }
  await first;
}

/**
 * Begins a transaction that loses a distant key to another one, which begins after `until`. If the
 * keys are in two regions, it has locked `key` by then.
 */
function fail(writer: Writer, mode: Mode, key: string, until?: Promise<void>): Promise<void> {
  const other = `with ${key}`;
  return writer.transaction(mode, async (open) => {
    await until;
    await writer.transaction(mode, (winner) => writer.write(winner, other));
    await writer.write(open, key);
    await writer.write(open, other);
  });
}
