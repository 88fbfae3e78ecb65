/** What the user can do about a run that has tested nothing, or that has failed. */
import { ABSORBED, KINDS } from "../faults/kinds.ts";
import type { Result } from "../run.ts";
import type { Options } from "./options.ts";

const PD_CAUSES = [
  "It reads PD's address from neither RUTILE_PD nor PD_ADDRS. Use --env NAME={pd}.",
  "It connects to a fixed port. Use --pd-port, as in --pd-port 2379.",
  "It uses SQL. Use --tidb with the path of tidb-server.",
];
const ONLY_DDL = "It only changes schemas or uses system tables. Such statements get no faults.";
const TIDB_CAUSES = [
  "It does not read TiDB's address from RUTILE_TIDB. Use --env, as in --env 'DATABASE_URL=mysql://root@{tidb}/test'.",
  "It connects to a fixed port. Use --tidb-port, as in --tidb-port 3306.",
  "It needs its own user, password or database. TiDB has only the user root and the database test, so create others in --setup.",
  ONLY_DDL,
];
const OWN_TIDB_CAUSES = [
  "It starts a TiDB, but sends its statements elsewhere. With --tidb, the command starts TiDB and passes its address.",
  ONLY_DDL,
];

const list = (heading: string, causes: readonly string[]): string =>
  [heading, ...causes.map((cause) => `  - ${cause}`)].join("\n");

export function noRequestAdvice({ tidb }: Options, { failure, hasTidb }: Result): string {
  const isSql = tidb !== undefined || hasTidb;
  const what = isSql
    ? "no statement of the program read or wrote one of its tables"
    : "no request of the program reached a store";
  return list(`${what}, so nothing was tested. Likely causes:`, [
    ...(failure?.isTimeout === true
      ? ["It was still compiling. Build it first, or raise --timeout."]
      : []),
    ...(failure?.isTimeout === false ? ["It failed before its first request."] : []),
    ...(tidb !== undefined ? TIDB_CAUSES : hasTidb ? OWN_TIDB_CAUSES : PD_CAUSES),
    "Its tests were skipped, use a mock, or were answered from a cache.",
  ]);
}

export const noFaultAdvice = ({ kinds }: Options): string =>
  list("no fault acted in any seed, so nothing was tested. Likely causes:", [
    ...(kinds.length < KINDS.length
      ? ["The program makes no request at which these faults can act. Choose others with --faults."]
      : []),
    "It makes few requests, and these seeds spared them. Run more, as with --seeds 1..20.",
    "Its requests came too close to the timeout. Build it first, or raise --timeout.",
  ]);

export const NO_FAULT_ADVICE: string = list(
  "no fault of the schedule acted, so the replay tested nothing. Likely causes:",
  [
    "The schedule was saved for another program, other tests or other options.",
    "The program has changed, and no longer makes the requests that the faults name.",
    "Its keys have random names. Run the failed seed again, with --seed.",
  ],
);

/** Remarks on failed runs of a program that passes without faults. */
export function failureAdvice(options: Options, results: readonly Result[]): readonly string[] {
  const hasOtherFaults = ({ counts }: Result): boolean =>
    [...counts.keys()].some((kind) => !ABSORBED.includes(kind));
  const lines: string[] = [];
  if (results.some(hasOtherFaults))
    lines.push(
      "These faults can give the program an error. If its tests expect none, use --faults absorbed.",
    );
  if ((options.jobs ?? 1) > 1)
    lines.push(
      results.some(({ failure }) => failure?.isTimeout === true)
        ? "With --jobs each run is slower, so it may need a longer --timeout."
        : "With --jobs, runs that share a file or a port can fail each other.",
    );
  return lines;
}
