/** Fixed cases in which a request for a lock waits. */
import { type Case, fixedCase, labelled, type Step, store, type StoreRequest } from "../steps.ts";
import { commit, lock, prewrite, unlock } from "./requests.ts";

const PART = "lock waits";
const UNTIL_WOKEN_MS = 20_000;
/** TiKV tells its deadlock detector of a wait in the background. */
const DETECTOR_PAUSE: Step = { kind: "pause", ms: 300 };

const WAITER: Step = store("GetLockWaitInfo", {}, { until: "entries" });

const MODES: Readonly<Record<string, StoreRequest<"KvPessimisticLock">>> = {
  wait: { returnValues: true },
  "forced wait": { returnValues: true, wakeUpMode: "WakeUpModeForceLock" },
};

const ENDS: Readonly<Record<string, readonly Step[]>> = {
  "a commit": [
    prewrite("@a", "t0", { forUpdateTs: "t0", pessimisticActions: ["DO_PESSIMISTIC_CHECK"] }),
    commit("@a", "t0", "t2"),
  ],
  "a rollback": [unlock("@a", "t0")],
};

export const lockWaits = (): Case[] =>
  [...Object.entries(MODES).flatMap(([name, mode]) => waits(name, mode)), deadlock()].map((steps) =>
    fixedCase(PART, steps),
  );

const waits = (name: string, mode: StoreRequest<"KvPessimisticLock">): Step[][] => [
  [
    lock("@a", "t0"),
    labelled(`${name} that times out`, lock("@a", "t1", { ...mode, waitTimeout: 50 })),
    unlock("@a", "t0"),
  ],
  ...Object.entries(ENDS).map(([end, steps]): Step[] => [
    lock("@a", "t0"),
    lock("@a", "t1", { ...mode, waitTimeout: UNTIL_WOKEN_MS }, { isBackground: true }),
    WAITER,
    ...steps,
    { label: `${name} for ${end}`, kind: "join" },
    unlock("@a", "t1"),
  ]),
];

function deadlock(): Step[] {
  const waiting = (
    primaryLock: string,
    resourceGroupTag: string,
  ): StoreRequest<"KvPessimisticLock"> => ({
    primaryLock,
    waitTimeout: UNTIL_WOKEN_MS,
    context: { resourceGroupTag },
  });
  return [
    lock("@a", "t0"),
    lock("@b", "t1"),
    lock("@b", "t0", waiting("@a", "first"), { isBackground: true }),
    WAITER,
    DETECTOR_PAUSE,
    labelled("that closes a cycle", lock("@a", "t1", waiting("@b", "second"))),
    unlock("@b", "t1"),
    { label: "wait for the victim of a deadlock", kind: "join" },
    unlock("@a", "t0"),
    unlock("@b", "t0"),
  ];
}
