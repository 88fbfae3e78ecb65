/** Schedulers and operators. */
import type { Change } from "../../../engine/placement/admin/redundancy/types.ts";
import { SCHEDULER_NAMES } from "../../../engine/placement/policy/policy.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { usage } from "../live/input.ts";
import { note, print, table } from "../live/output.ts";
import { withSession } from "../live/session.ts";
import {
  change,
  countdown,
  notFound,
  onInterrupt,
  type OperateFlags,
  poll,
  read,
  report,
  submit,
} from "./api.ts";
import { approve } from "./redundancy.ts";
import { clusterProblems } from "./stalls.ts";

type Move = Extract<Change, { readonly type: "move_replicas" }>;

const EVICT_LEADER = "evict-leader-scheduler";

/** The fields of each kind's ids, after that of the region. `to_store_ids` takes one or more. */
export const OPERATORS: Readonly<Record<string, readonly string[]>> = {
  "transfer-leader": ["to_store_id"],
  "transfer-peer": ["from_store_id", "to_store_id"],
  "transfer-region": ["to_store_ids"],
  "add-peer": ["store_id"],
  "add-learner": ["store_id"],
  "remove-peer": ["store_id"],
  "merge-region": ["target_region_id"],
  "split-region": [],
  "scatter-region": [],
};

/** The kinds that take a vote from a store. */
const MOVES: Readonly<Record<string, (ids: readonly number[]) => Pick<Move, "removed" | "added">>> =
  {
    "remove-peer": (ids) => ({ removed: ids, added: [] }),
    "transfer-peer": (ids) => ({ removed: ids.slice(0, 1), added: ids.slice(1) }),
    "transfer-region": (ids) => ({ removed: "all", added: ids }),
  };

export async function listSchedulers(flags: OperateFlags): Promise<void> {
  const schedulers = await withSession(flags, async (session) => {
    const enabled = await read<string[]>(session, "schedulers");
    const paused = await read<{ name: string; resume_at: string }[]>(
      session,
      "schedulers?status=paused&timestamp",
    );
    const evicted = enabled.includes(EVICT_LEADER)
      ? await read<{ "store-id-ranges": object }>(session, `scheduler-config/${EVICT_LEADER}/list`)
      : undefined;
    return SCHEDULER_NAMES.map((name) => ({
      name,
      enabled: enabled.includes(name),
      pausedUntil: paused.find((one) => one.name === name)?.resume_at ?? null,
      stores:
        name === EVICT_LEADER ? Object.keys(evicted?.["store-id-ranges"] ?? {}).map(Number) : [],
    }));
  });
  print(flags, { schedulers }, () =>
    table(schedulers, {
      NAME: ({ name }) => name,
      STATE: ({ enabled, pausedUntil }) =>
        pausedUntil === null ? (enabled ? "on" : "off") : `paused until ${pausedUntil}`,
      STORES: ({ stores }) => stores.join(",") || "-",
    }),
  );
}

function checkStore(name: string, store: number | undefined): string {
  if (store !== undefined && name !== EVICT_LEADER) usage(`only ${EVICT_LEADER} takes a store`);
  return store === undefined ? name : `${name} for store ${store}`;
}

export function addScheduler(
  name: string,
  store: number | undefined,
  flags: OperateFlags,
): Promise<void> {
  if (name === EVICT_LEADER && store === undefined) usage(`${EVICT_LEADER} needs a store`);
  return submit(flags, `${checkStore(name, store)} added`, "POST", "schedulers", {
    name,
    store_id: store,
  });
}

export const removeScheduler = (
  name: string,
  store: number | undefined,
  flags: OperateFlags,
): Promise<void> =>
  submit(
    flags,
    `${checkStore(name, store)} removed`,
    "DELETE",
    `schedulers/${name}${store === undefined ? "" : `-${store}`}`,
  );

/** 0 seconds resume it. */
export const pauseScheduler = (name: string, seconds: number, flags: OperateFlags): Promise<void> =>
  submit(
    flags,
    `${name} ${seconds === 0 ? "resumed" : `paused for ${seconds} s`}`,
    "POST",
    `schedulers/${name}`,
    { delay: seconds },
  );

export async function listOperators(
  flags: OperateFlags & { readonly finished?: true },
): Promise<void> {
  const path = flags.finished ? "operators/records" : "operators";
  const operators = await withSession(flags, (session) => read<string[]>(session, path));
  print(flags, { operators }, () => operators);
  if (operators.length === 0) note(flags, "no operators");
}

export async function addOperator(
  name: string,
  region: number,
  ids: readonly number[],
  flags: OperateFlags,
): Promise<void> {
  const fields = OPERATORS[name]!;
  const takesList = name === "transfer-region";
  if (takesList ? ids.length === 0 : ids.length !== fields.length)
    usage(`${name} takes ${["region_id", ...fields].join(" ").toUpperCase()}`);
  const body = {
    name,
    [name === "merge-region" ? "source_region_id" : "region_id"]: region,
    ...Object.fromEntries(fields.map((field, i) => [field, takesList ? ids : ids[i]])),
    ...(name === "split-region" && { policy: "approximate" }),
  };
  const left = countdown(flags);
  await withSession(flags, async (session) => {
    const move = MOVES[name]?.(ids);
    if (move !== undefined)
      await approve(session, flags, `change the replicas of region ${region}`, {
        type: "move_replicas",
        region,
        ...move,
      });
    await change(session, "POST", "operators", body);
  });
  const waiting = poll(left(), async (session) => {
    // A scheduler may give the region another operator as soon as this one has ended.
    const path = `operators/${region}?kind=admin`;
    const text = await read<string>(session, path).catch((error: unknown) => {
      const isGone = error instanceof CommandError && error.status === EXIT.negative;
      if (isGone) notFound(`the placement leader has changed: operator of region ${region}`);
      throw error;
    });
    const status = /^status: (\w+)/.exec(text)?.[1];
    if (status !== "RUNNING" && status !== "SUCCESS") throw new CommandError(EXIT.negative, text);
    // The operator's times vary between replies, so they would make the progress line repeat.
    const state = text.replace(/ createAt:[^,]*,/, "");
    const isDone = status === "SUCCESS";
    const causes = isDone || flags.wait === undefined ? [] : await clusterProblems(session);
    return { isDone, text: [state, ...causes].join("; ") };
  });
  report(flags, await onInterrupt(`the operator of region ${region} continues`, waiting));
}

export const cancelOperator = (region: number, flags: OperateFlags): Promise<void> =>
  submit(flags, `the operator of region ${region} is cancelled`, "DELETE", `operators/${region}`);
