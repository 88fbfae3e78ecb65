/** The final checks of recorded transactions. */
import type { World } from "../../kernel/world.ts";
import type { WorkloadState, TransactionKind, Recorded } from "./state.ts";
import { transactionAuthors } from "../../checkers/authors.ts";
import { countOutcome } from "../../checkers/history.ts";
import {
  type Anomaly,
  describeTransaction,
  type Level,
} from "../../checkers/transactions/history.ts";
import { checkIsolation } from "../../checkers/transactions/isolation.ts";
import { checkSnapshots } from "../../checkers/transactions/snapshots.ts";
import { newestAt, type Timeline, timelinesOf } from "../../checkers/transactions/timelines.ts";
import { type CheckName, passed, violated } from "../../checkers/verdict.ts";
import { auditVersions, type StoredVersion } from "../../checkers/versions.ts";
import type { Subject } from "../../kernel/violation.ts";

const STRONG: Level = { isolation: "snapshot", order: "real time" };
const SERIALIZABLE: Level = { isolation: "serializable", order: "real time" };

/** How many anomalies are reported. The first usually explains the others. */
const TOLD = 3;

export function checkRecorded(
  world: World,
  workloadState: WorkloadState,
  versions: readonly StoredVersion[],
): void {
  // Other workloads lock these keys too. `record-audit.ts` judges their records.
  const recorded = new Set(workloadState.history.map(({ client }) => client));
  const isForeignLock = ({ type, startTs }: StoredVersion): boolean => {
    const author = transactionAuthors(world).get(startTs);
    return type === "lock" && author !== undefined && !recorded.has(author.client);
  };
  const own = versions.filter((version) => !isForeignLock(version));
  const audited = auditVersions(workloadState.history, own);
  if (!audited.ok) {
    return violated(
      world,
      "versions",
      audited.problem,
      aboutNamed(workloadState.history, audited.problem),
    );
  }
  passed(world, "versions", versions.length);
  const { history } = audited;
  judge(world, "isolation by timestamps", history, checkSnapshots(history));
  judge(world, "isolation by data", history, checkIsolation(history, STRONG));
  const locking = only(history, "locking skew");
  judge(world, "locked reads", locking, checkIsolation(locking, SERIALIZABLE));
  checkRefusals(world, workloadState, timelinesOf(history));
  const skews = checkIsolation(only(history, "skew"), SERIALIZABLE).length;
  for (let i = 0; i < skews; i++) countOutcome(world, "", "write skew", "ok");
}

const only = (
  history: readonly Recorded[],
  transactionKind: TransactionKind,
): readonly Recorded[] => history.filter((one) => one.transactionKind === transactionKind);

/** What has a name in a history. */
type Named = Pick<Recorded, "name" | "client" | "begin" | "end">;

const namedIn = <One extends Named>(history: readonly One[], text: string): readonly One[] =>
  history.filter(({ name }) => new RegExp(`\\b${name}\\b`, "u").test(text));

const aboutNamed = (history: readonly Named[], text: string): Subject => ({
  operations: namedIn(history, text).map(({ client, begin: beginUs, end: endUs }) => {
    return { client, beginUs, endUs };
  }),
});

function judge(
  world: World,
  check: CheckName,
  history: readonly Recorded[],
  anomalies: readonly Anomaly[],
): void {
  const [first] = anomalies;
  if (first === undefined) return passed(world, check, history.length);
  const told = anomalies.slice(0, TOLD).map(({ name, text }) => `${name}: ${text}`);
  const more = anomalies.length > TOLD ? [`and ${anomalies.length - TOLD} more`] : [];
  const all = [...told, ...more].join("\n");
  const who = namedIn(history, all).map((one) => {
    const reason = one.reason === "" ? "" : ` (${one.reason})`;
    return `  ${one.transactionKind}, ${one.how}${reason}: ${describeTransaction(one)}`;
  });
  const text = [all, "whole transactions:", ...who].join("\n");
  violated(world, check, text, aboutNamed(history, first.text));
}

/** An insert is refused only where the key was there at some time since the transaction began. */
function checkRefusals(
  world: World,
  workloadState: WorkloadState,
  timelines: ReadonlyMap<string, Timeline>,
): void {
  for (const { name, key, startTs, end } of workloadState.refusals) {
    const timeline = timelines.get(key);
    const before = timeline === undefined ? undefined : newestAt(timeline, startTs);
    const later = timeline?.versions.filter(
      ({ commitTs, transaction }) => commitTs > startTs && transaction.begin < end,
    );
    const found = [before, ...(later ?? [])].some((one) => one !== undefined && one.from < one.to);
    if (!found) {
      const text = `${name}, begun at ${startTs}, is told that ${key} exists, which it never did`;
      return violated(world, "inserts", text, aboutNamed(workloadState.history, text));
    }
    passed(world, "inserts");
  }
}
