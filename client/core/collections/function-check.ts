/**
 * Notices that a program computes other entries than an index has, because its `of` has changed, a
 * migration changes them, or a write has bypassed the collection.
 *
 * No function can be compared with another. So a connection compares a sample of the records with
 * their entries before it first relies on the index (`samples.ts`), and keeps the verdict until a
 * repair. A call that meets a suspicious record adds it to that verdict. A function whose text the
 * index does not know is also compared with all records (`comparison.ts`).
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { keyText } from "../bytes.ts";
import { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import { isArchived } from "../reads/internals.ts";
import { compareIfSmall, compareInBackground } from "./comparison.ts";
import { note, stateOf } from "./connection-state.ts";
import { LEASE_TIMESTAMPS } from "./definition.ts";
import { notReady, ONCE_STOPPED } from "./errors.ts";
import type { IndexLayout } from "./layout.ts";
import { unlessDenied } from "./nesting.ts";
import {
  agreesWith,
  type Check,
  compareSample,
  isWrong,
  type Sample,
  type Suspect,
} from "./samples.ts";
import { knowsFunction, type StoredIndex } from "./stored-index.ts";

export interface Verdict extends Sample {
  readonly stored: StoredIndex;
  readonly timestamp: bigint;
  offender: Suspect | undefined;
  /** The calls that an empty sample has allowed. */
  uses: number;
  /** The comparison in the background has failed, so the verdict no longer counts. */
  isAbandoned?: boolean;
}

/** True if `checkFunction` would pass without a read. */
export function hasPassed({
  cluster,
  index,
  stored,
}: Pick<Check, "cluster" | "index" | "stored">): boolean {
  const verdict = stateOf(cluster).verdictOfIndex.get(index);
  return verdict !== undefined && isFor(verdict, stored) && !verdict.isEmpty && !verdict.offender;
}

/** Throws `refused` if the index is known to differ from what the program computes. */
export async function checkFunction(check: Check): Promise<void> {
  let verdict = knownVerdict(check);
  if (verdict?.offender !== undefined) {
    // The record may have been corrected since.
    if (await isWrong(check, verdict.offender)) throw mismatchError(check, verdict.offender);
    verdict = undefined;
  }
  if (verdict !== undefined && !verdict.isEmpty) return;
  // An empty sample shows nothing. It is repeated at the calls 2, 4, 8 and so on, and after a
  // lease.
  const uses = verdict === undefined ? 1 : (verdict.uses += 1);
  const isRecent =
    verdict !== undefined && check.snapshot.timestamp < verdict.timestamp + LEASE_TIMESTAMPS;
  if (isRecent && !Number.isInteger(Math.log2(uses))) return;
  const { offender } = await sharedVerdict(check, uses);
  if (offender !== undefined) throw mismatchError(check, offender);
}

/** Throws `refused` if the record of `suspect` really differs from its entries. */
export async function checkSuspect(check: Check, suspect: Suspect): Promise<void> {
  if (!(await isWrong(check, suspect))) return;
  const verdict = knownVerdict(check);
  if (verdict !== undefined) verdict.offender = suspect;
  else
    remember(check, {
      stored: check.stored,
      timestamp: check.snapshot.timestamp,
      offender: suspect,
      witnesses: [],
      isEmpty: false,
      uses: 1,
    });
  throw mismatchError(check, suspect);
}

/** A program may declare a collection anew for each request, and must not pay for a sample. */
function knownVerdict({ cluster, index, stored }: Check): Verdict | undefined {
  const { verdictOfIndex, verdictOfSource } = stateOf(cluster);
  const own = verdictOfIndex.get(index);
  if (own !== undefined && isFor(own, stored) && !own.isEmpty) return own;
  const similar = verdictOfSource.get(nameOf(index, stored));
  if (similar === undefined || isAbandoned(similar) || !agreesWith(index, similar))
    return undefined;
  verdictOfIndex.set(index, similar);
  return similar;
}

async function sharedVerdict(check: Check, uses: number): Promise<Verdict> {
  const { cluster, index, stored } = check;
  let hasRun = false;
  const run = async (options: Check["options"]): Promise<Verdict> => {
    hasRun = true;
    const sample = await compareSample({ ...check, options });
    const mayCompare = !sample.isEmpty && !sample.offender && !isArchived(check.snapshot);
    const isNew = mayCompare && !knowsFunction(stored, index);
    const offender = isNew
      ? await compareIfSmall({ ...check, options }).catch(unlessDenied)
      : sample.offender;
    const verdict = { ...sample, offender, stored, timestamp: check.snapshot.timestamp, uses };
    if (isNew && offender === undefined) void confirm(check, verdict);
    return remember(check, verdict);
  };
  try {
    return await stateOf(cluster).samples.run(
      Backoff.ofCall(cluster.ports, check.options),
      nameOf(index, stored),
      (shared) => run({ timeoutMs: shared.timeoutMs(Infinity), signal: shared.signal }),
    );
  } catch (error) {
    // The sample may have been of another call's snapshot, which is too old.
    if (hasRun || !(error instanceof ClientError) || error.reason !== "expired") throw error;
    return await run(check.options);
  }
}

/** After a failure that may pass, the connection's next call begins anew. */
async function confirm(check: Check, verdict: Verdict): Promise<void> {
  try {
    await compareInBackground(check, (offender) => (verdict.offender = offender));
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    verdict.isAbandoned = error.reason !== "refused" && error.reason !== "misuse";
  }
}

function remember({ cluster, index, stored }: Check, verdict: Verdict): Verdict {
  const { verdictOfIndex, verdictOfSource } = stateOf(cluster);
  verdictOfIndex.set(index, verdict);
  note(verdictOfSource, nameOf(index, stored), verdict);
  return verdict;
}

const isFor = (verdict: Verdict, { id, repaired }: StoredIndex): boolean =>
  verdict.stored.id === id && verdict.stored.repaired === repaired && !isAbandoned(verdict);

const isAbandoned = ({ isAbandoned: isSet, offender }: Verdict): boolean =>
  isSet === true && offender === undefined;

const nameOf = ({ entries, collection, source }: IndexLayout, { id, repaired }: StoredIndex): Key =>
  `${entries.start} ${id} ${repaired} ${collection.version} ${source}` as Key;

function mismatchError({ index, stored }: Check, { record }: Suspect): ClientError {
  const causes =
    (stored.version < index.collection.version ? "a migration changes its entries, " : "") +
    `its \`${index.kind}\` has changed, or a write has bypassed the collection`;
  return notReady(
    index,
    `it has other entries for ${keyText(record)} than this program computes (${causes})`,
    ONCE_STOPPED,
  );
}
