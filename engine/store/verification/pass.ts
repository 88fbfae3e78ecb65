/**
 * Reads all tables once in each period, to find damage while another replica is intact. A pass
 * takes the tables in the order of their numbers, and spreads them over the period by their sizes.
 * The manifest records each finished table, so a restart repeats at most one.
 */
import { assert } from "../../base/assert.ts";
import type { Now } from "../../base/time.ts";
import { admitsBulk, chargeBulk } from "../../region/bulk-limit.ts";
import { isWaiting, releaseWaiter, tryRead } from "../../region/try-read.ts";
import type { TreeState } from "../../storage/lsm/state.ts";
import { allTables, tableNumbered, totalBytes } from "../../storage/lsm/version.ts";
import { VERIFICATION } from "../../storage/table/disk-reads.ts";
import { tableFile } from "../../storage/table/file.ts";
import type { TableMeta } from "../../storage/table/types.ts";
import { verifySlice } from "../../storage/table/verify-slice.ts";
import { stepDisk } from "../disk/io.ts";
import { latentDamage, MAX_LATENT } from "../disk/latent-damage.ts";
import { isBusyWithClients } from "../load/bulk-rate.ts";
import type { StoreConfig } from "../types.ts";
import type { VerifierState } from "./state.ts";
import type { VerifierTurn } from "./turn.ts";

/** The most that one tick reads. */
const SLICE_BYTES = 512 << 10;
/** The pause after a slice while clients need the processor or the disk. */
const BUSY_PAUSE_MS = 1000;
/** Until a pass can begin, a store checks at this fraction of the period: ten minutes of a week. */
const POLL_FRACTION = 1 / 1000;

const TABLE_DENIED =
  "a table is not verified, because the store may not open it. Correct its owner and mode, or a read of it will stop the store";

export const initialVerifier = (
  tree: TreeState,
  { verifyMs }: StoreConfig,
  now: Now,
): VerifierState => ({
  dueAt: now.monotonicMs + delayMs(tree, verifyMs, now),
  position: undefined,
  repairs: undefined,
});

export function tickVerification(turn: VerifierTurn): void {
  if (turn.now.monotonicMs < turn.verifier.dueAt || !admitsBulk(turn)) return;
  if (latentDamage(turn.storage).length >= MAX_LATENT) return;
  if (turn.verifier.position === undefined) beginTable(turn);
  continueVerification(turn);
}

export function continueVerification(turn: VerifierTurn): void {
  const { position } = turn.verifier;
  if (position === undefined || isWaiting(turn, VERIFICATION, 0)) return;
  const { meta } = position;
  if (tableNumbered(turn.storage.tree.version, meta.number) === undefined)
    return endTable(turn, meta);
  const file = tableFile(meta.number);
  if (turn.tables.disk.isDenied?.(file) === true) {
    turn.effects.push({ type: "log", level: "error", message: TABLE_DENIED, fields: { file } });
    return endTable(turn, meta);
  }
  const read = tryRead(turn, VERIFICATION, 0, ({ disk }) =>
    verifySlice(disk, position, SLICE_BYTES),
  );
  if (read.type !== "value") return;
  const { next, damage, bytes } = read.value;
  chargeBulk(turn, bytes);
  for (const one of damage) turn.tree.noteLatentDamage(one);
  if (next === undefined) return endTable(turn, meta);
  const dueAt = turn.now.monotonicMs + (isBusyWithClients(turn) ? BUSY_PAUSE_MS : 0);
  turn.verifier = { ...turn.verifier, position: next, dueAt };
}

function beginTable(turn: VerifierTurn): void {
  const { tree } = turn.storage;
  const { verifyMs } = turn.storeConfig;
  let tables = remainingTables(tree);
  if (tables.length === 0) {
    const { next, end } = tree.verifying;
    // Compactions have replaced the rest of the pass.
    if (next < end) return advanceTo(turn, end);
    tables = tablesOf(tree);
    if (tables.length === 0) return wait(turn, POLL_FRACTION * verifyMs);
    const change = {
      beganAtMs: wallMsOf(turn),
      bytes: totalBytes(tables),
      next: 0,
      end: tree.nextNumber,
    };
    stepDisk(turn, { type: "verified", change });
  }
  const meta = tables.reduce((first, table) => (table.number < first.number ? table : first));
  turn.verifier = { ...turn.verifier, position: { meta, partition: 0, block: 0 } };
}

function endTable(turn: VerifierTurn, { number }: TableMeta): void {
  releaseWaiter(turn, VERIFICATION, 0);
  const isLast = remainingTables(turn.storage.tree).every((table) => table.number <= number);
  advanceTo(turn, isLast ? turn.storage.tree.verifying.end : number + 1);
}

function advanceTo(turn: VerifierTurn, next: number): void {
  const { tree } = turn.storage;
  // A table with a lower number may have been finished meanwhile. It waits for the next pass.
  const current = turn.verifier.position?.meta.number ?? -1;
  assert(
    remainingTables(tree).every(({ number }) => number >= next || number <= current),
    "a pass leaves out no table",
  );
  // The clock may have been set back.
  const beganAtMs = Math.min(tree.verifying.beganAtMs, wallMsOf(turn));
  stepDisk(turn, { type: "verified", change: { next, beganAtMs } });
  wait(turn, delayMs(turn.storage.tree, turn.storeConfig.verifyMs, turn.now));
}

function wait(turn: VerifierTurn, ms: number): void {
  assert(ms <= (turn.storeConfig.verifyMs || Infinity) + 1, "no pause is longer than the period");
  turn.verifier = { ...turn.verifier, position: undefined, dueAt: turn.now.monotonicMs + ms };
}

/** The time until the next table is due, or the next pass. */
function delayMs(tree: TreeState, periodMs: number, { wallMs }: Now): number {
  const { beganAtMs, bytes, end } = tree.verifying;
  if (periodMs === 0) return Infinity;
  if (end === 0) return POLL_FRACTION * periodMs;
  if (beganAtMs > wallMs) return 0;
  const done = 1 - totalBytes(remainingTables(tree)) / bytes;
  return Math.max(0, beganAtMs + done * periodMs - wallMs);
}

const wallMsOf = ({ now }: VerifierTurn): number => Math.max(0, Math.floor(now.wallMs));

const tablesOf = ({ version }: TreeState): readonly TableMeta[] =>
  Array.from(allTables(version), ({ table }) => table);

export function remainingTables(tree: TreeState): readonly TableMeta[] {
  const { next, end } = tree.verifying;
  return tablesOf(tree).filter(({ number }) => number >= next && number < end);
}
