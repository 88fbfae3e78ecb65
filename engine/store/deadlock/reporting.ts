/**
 * Reports lock waits to the deadlock detector (`concurrency/detector.ts`). Changes are sent at the
 * end of each step. All waits are sent again periodically and to a new detector, which repairs lost
 * messages and lost state.
 */
import { unreachable } from "../../base/assert.ts";
import { EMPTY_KEY } from "../../base/bytes.ts";
import type { StoreId, Ticket } from "../../base/ids.ts";
import { GetRegionRequest, type GetRegionResponse } from "../../protocol/gen/pdpb.ts";
import { isLeader, leader } from "../../raft/query.ts";
import { peerById, storeIdOf } from "../../region/descriptor.ts";
import type { Wait } from "../../concurrency/deadlock.ts";
import {
  confirm,
  type Detector,
  expireWaits,
  type Finding,
  forget,
  forgetAll,
  type DetectorStep,
  addWaits,
  isIdle,
} from "../../concurrency/detector.ts";
import type { DetectorMessage } from "../../concurrency/messages.ts";
import { header } from "../pd/header.ts";
import { callPdOnce } from "../pd/calls.ts";
import type { DeadlockReporting } from "./state.ts";
import { activeWaits, refuseWait } from "../scheduler/lock-manager.ts";
import type { DeadlockTurn } from "./turn.ts";

/** The interval at which waits are reported again. */
const RESEND_MS = 300;
/** An edge expires after this long without a report. */
const EDGE_MS = 4 * RESEND_MS;
/** How long the detector's location from PD is cached. */
const LEADER_CACHE_MS = 2 * RESEND_MS;

/** Reports the waits that began or ended in this step. */
export function reportLockWaits(turn: DeadlockTurn): void {
  if (turn.staged.waitsBegun.length === 0 && turn.staged.waitsEnded.length === 0) return;
  const begun = turn.staged.waitsBegun.splice(0);
  const ended = turn.staged.waitsEnded.splice(0);
  const store = detectorStore(turn);
  if (store === undefined) seekDetector(turn);
  else reportTo(turn, store, begun, ended);
}

export const hasDetectorWork = ({ deadlock }: Pick<DeadlockTurn, "deadlock">): boolean =>
  !isIdle(deadlock.detector);

export function tickDetector(turn: DeadlockTurn): void {
  const { now } = turn;
  const { detector, reporting } = turn.deadlock;
  const { waitQueues } = turn.scheduler;
  if (!isIdle(detector)) {
    setDetector(
      turn,
      leadsFirst(turn) ? expireWaits(detector, now.monotonicMs) : forgetAll(detector),
    );
  }
  if (waitQueues.size === 0) return;
  const store = detectorStore(turn);
  if (store === undefined) {
    seekDetector(turn);
    return;
  }
  const isNew = store !== reporting.reportedTo;
  if (!isNew && now.monotonicMs - reporting.reportedAt < RESEND_MS) return;
  // Without a replica of the first region, only PD can tell of a leader change.
  if (localLeaderHint(turn) === undefined) seekDetector(turn);
  setReporting(turn, { reportedTo: store, reportedAt: now.monotonicMs });
  const lasting = [...activeWaits(turn)];
  if (lasting.length > 0) reportTo(turn, store, lasting, []);
}

/** The store that is believed to lead the first region. */
const detectorStore = (turn: DeadlockTurn): StoreId | undefined =>
  localLeaderHint(turn) ?? turn.deadlock.reporting.detectorHint;

/** The leader of the first region according to the local replica, if there is one. */
function localLeaderHint(turn: DeadlockTurn): StoreId | undefined {
  const replica = turn.replicas.at(EMPTY_KEY);
  if (replica === undefined) return undefined;
  const id = leader(replica.raft);
  const peer = id === undefined ? undefined : peerById(replica.region, id);
  return peer === undefined ? undefined : storeIdOf(peer);
}

function leadsFirst(turn: DeadlockTurn): boolean {
  const replica = turn.replicas.at(EMPTY_KEY);
  return replica !== undefined && isLeader(replica.raft);
}

function seekDetector(turn: DeadlockTurn): void {
  if (turn.pd.registration.type !== "joined") return;
  const { detectorHint, hintAt } = turn.deadlock.reporting;
  if (detectorHint !== undefined && turn.now.monotonicMs - hintAt < LEADER_CACHE_MS) return;
  const request = GetRegionRequest.make({ header: header(turn), regionKey: EMPTY_KEY });
  callPdOnce(turn, { type: "detector" }, { method: "GetRegion", request });
}

export function onDetectorLocated(turn: DeadlockTurn, { leader: peer }: GetRegionResponse): void {
  const detectorHint = peer === undefined || peer.storeId === 0 ? undefined : storeIdOf(peer);
  setReporting(turn, { detectorHint, hintAt: turn.now.monotonicMs });
}

function reportTo(
  turn: DeadlockTurn,
  store: StoreId,
  begun: readonly Wait[],
  ended: readonly Wait[],
): void {
  if (store === turn.store) onWaits(turn, store, begun, ended);
  else send(turn, store, { type: "waits", begun, ended });
}

export function onDetectorMessage(
  turn: DeadlockTurn,
  from: StoreId,
  message: DetectorMessage,
): void {
  switch (message.type) {
    case "waits": {
      const { begun, ended } = message;
      const here = ended.map((wait) => ({ ...wait, store: from }));
      onWaits(turn, from, begun, here);
      return;
    }
    case "waits_asked":
      send(turn, from, {
        type: "waits_answered",
        round: message.round,
        numbers: lastingOf(turn, message.numbers),
      });
      return;
    case "waits_answered":
      if (leadsFirst(turn)) onAnswer(turn, from, message.round, message.numbers);
      return;
    case "deadlock":
      refuseWait(turn, message.wait, message.chain);
      return;
    case "no_detector":
      if (turn.deadlock.reporting.detectorHint === from)
        setReporting(turn, { detectorHint: undefined });
      return;
    default:
      unreachable(message);
  }
}

function onWaits(
  turn: DeadlockTurn,
  from: StoreId,
  begun: readonly Wait[],
  ended: readonly Pick<Wait, "waiter" | "store" | "number">[],
): void {
  if (!leadsFirst(turn)) {
    if (from !== turn.store) send(turn, from, { type: "no_detector" });
    return;
  }
  const known = forget(turn.deadlock.detector, ended);
  act(turn, addWaits(known, begun, turn.now.monotonicMs, EDGE_MS));
}

function onAnswer(
  turn: DeadlockTurn,
  from: StoreId,
  round: number,
  lasting: readonly Ticket[],
): void {
  const { detector } = turn.deadlock;
  act(turn, confirm(detector, from, round, lasting, turn.now.monotonicMs, EDGE_MS));
}

function act(turn: DeadlockTurn, { detector, findings }: DetectorStep): void {
  setDetector(turn, detector);
  for (const finding of findings) onFinding(turn, finding);
}

function onFinding(turn: DeadlockTurn, finding: Finding): void {
  if (finding.type === "ask") {
    const { store, round, numbers } = finding;
    if (store === turn.store) onAnswer(turn, store, round, lastingOf(turn, numbers));
    else send(turn, store, { type: "waits_asked", round, numbers });
    return;
  }
  const { wait, chain } = finding;
  if (wait.store === turn.store) refuseWait(turn, wait, chain);
  else send(turn, wait.store, { type: "deadlock", wait, chain });
}

function lastingOf(turn: DeadlockTurn, numbers: readonly Ticket[]): readonly Ticket[] {
  const wanted = new Set(numbers);
  return [...activeWaits(turn)].map(({ number }) => number).filter((one) => wanted.has(one));
}

const send = (turn: DeadlockTurn, to: StoreId, message: DetectorMessage): unknown =>
  turn.effects.push({ type: "send", to, message: { type: "detector", message } });

function setDetector(turn: DeadlockTurn, detector: Detector): void {
  if (detector === turn.deadlock.detector) return;
  turn.deadlock = { detector, reporting: turn.deadlock.reporting };
}

function setReporting(turn: DeadlockTurn, change: Partial<DeadlockReporting>): void {
  const { detector, reporting } = turn.deadlock;
  turn.deadlock = { detector, reporting: { ...reporting, ...change } };
}
