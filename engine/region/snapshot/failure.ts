/** Snapshots that keep failing. Single failures are normal, as after a split. */
import { withoutProblems } from "../../base/problems.ts";
import type { Replica } from "../replica.ts";
import { noteProblem, type Turn } from "../turn.ts";

const message = "snapshots keep failing";
const subjectOf = ({ region }: Replica): string => `region ${region.id}`;

export function noteSnapshotFailure(turn: Turn, replica: Replica, cause: string): void {
  noteProblem(turn, { message, subject: subjectOf(replica), cause, graceMs: 20_000 });
}

export function noteSnapshotSuccess(turn: Turn, replica: Replica): void {
  const subject = subjectOf(replica);
  turn.problems = withoutProblems(
    turn.problems,
    (old) => old.message === message && old.subject === subject,
  );
}
