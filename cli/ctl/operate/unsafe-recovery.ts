/** `unsafe-recovery`: gives up failed stores, and lets their regions serve without them. */
import { CommandError, EXIT } from "../../common/failure.ts";
import { probe } from "../live/health.ts";
import { usage } from "../live/input.ts";
import { print, table } from "../live/output.ts";
import { withSession } from "../live/session.ts";
import { fetchStores } from "../live/topology.ts";
import { change, guard, type OperateFlags, poll, read, submit } from "./api.ts";

export interface RecoveryFlags extends OperateFlags {
  readonly autoDetect?: true;
  /** The time limit, in seconds. */
  readonly timeLimit?: number;
}

interface Stage {
  readonly info: string;
  readonly details?: readonly string[];
  readonly affected_ranges?: readonly Readonly<Record<"start_key" | "end_key" | "loss", string>>[];
}

const PATH = "admin/unsafe/remove-failed-stores";

export async function startRecovery(
  stores: readonly number[],
  flags: RecoveryFlags,
): Promise<void> {
  if ((stores.length === 0) !== (flags.autoDetect === true))
    usage("give the ids of the failed stores, or --auto-detect");
  await withSession(flags, async (session) => {
    // PD knows only that a store sends it no heartbeats.
    await guard(flags, "start the recovery", async () => {
      const rows = await fetchStores(session);
      // A replacement may serve at the address of a store that was removed as lost.
      const named = rows.filter(
        ({ id, address }) =>
          stores.includes(id) && !rows.some((other) => other.id > id && other.address === address),
      );
      const failures = await Promise.all(named.map((row) => probe(row, session.connection)));
      return named
        .filter((_, i) => failures[i] === undefined)
        .map(({ id }) => `store ${id} still serves`);
    });
    await change(session, "POST", PATH, {
      stores,
      "auto-detect": flags.autoDetect,
      timeout: flags.timeLimit,
    });
  });
  await showRecovery(flags, EXIT.negative);
}

/** `unknown` is the exit status if PD does not answer. */
export async function showRecovery(
  flags: OperateFlags,
  unknown: number = EXIT.unavailable,
): Promise<void> {
  const found = await poll(flags, async (session) => {
    const last = (await read<Stage[]>(session, `${PATH}/show`)).at(-1)!;
    const text = [last.info, ...(last.details ?? []).slice(0, 1)].join(": ");
    return { isDone: !last.info.startsWith("Collecting"), text, last };
  });
  if ("isUnknown" in found)
    throw new CommandError(unknown, `the state of the recovery is unknown: ${found.text}`);
  const { info, details = [], affected_ranges: affected = [] } = found.last;
  const hasFailed = info.startsWith("Unsafe recovery Failed");
  if (hasFailed || (!found.isDone && flags.wait !== undefined)) process.exitCode = EXIT.negative;
  const ranges = affected.map(({ start_key: startHex, end_key: endHex, loss }) => ({
    startHex,
    endHex,
    loss,
  }));
  print(flags, { done: found.isDone && !hasFailed, result: info, details, ranges }, () => [
    info,
    ...details.map((detail) => `  ${detail}`),
    ...table(ranges, {
      START: ({ startHex }) => startHex || "(start)",
      END: ({ endHex }) => endHex || "(end)",
      LOSS: ({ loss }) => loss,
    }),
  ]);
}

export const abortRecovery = (flags: OperateFlags): Promise<void> =>
  submit(flags, "the recovery is aborted", "POST", `${PATH}/abort`, {});
