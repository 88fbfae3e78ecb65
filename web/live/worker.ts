/**
 * The live page's worker. Runs the simulation in slices and handles the page's requests between
 * them.
 */
import { SCENARIOS } from "../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../sim/build.ts";
import { FIRST_PLAN } from "../../sim/frontends/live/play.ts";
import { runSeed } from "../../sim/run.ts";
import { Branch } from "./branch.ts";
import type { Proving, Reply, WorkerRequest } from "./messages.ts";
import { takeWorkerRequest } from "./requests.ts";

/** The worker's global scope; the DOM types describe only windows. */
interface Scope {
  addEventListener(type: "message", heard: (event: MessageEvent<WorkerRequest>) => void): void;
  postMessage(reply: Reply): void;
}

const scope = globalThis as unknown as Scope;
const clock = (): number => performance.now();

/** Milliseconds between two reports while the world runs. */
const REPORT_MS = 30;
/** Between two slices, while the world runs. */
const RUNNING_REST_MS = 2;
/** The page spends at most 1/SHARE of its time on new timelines. */
const SHARE = 12;

const { port1, port2 } = new MessageChannel();
const waiting: (() => void)[] = [];
port1.addEventListener("message", () => waiting.shift()?.());
// Unlike a handler that is set, one that is added does not open the port.
port1.start();

/** Resolves after all pending microtasks. */
const drain = (): Promise<void> =>
  new Promise((resolve) => {
    waiting.push(resolve);
    port2.postMessage(undefined);
  });

const workerRequests: WorkerRequest[] = [];
let wake: (() => void) | undefined;
scope.addEventListener("message", ({ data }) => {
  workerRequests.push(data);
  wake?.();
});

/** Waits for a request, at most `ms`. */
const rest = (ms: number): Promise<void> =>
  new Promise((resolve) => {
    const timer = Number.isFinite(ms) ? setTimeout(resolve, ms) : undefined;
    wake = (): void => {
      clearTimeout(timer);
      wake = undefined;
      resolve();
    };
  });

/** Flow control for updates to the page. Mutable. */
interface Post {
  /** The page has acknowledged the last timeline. */
  isTaken: boolean;
  /** The page has a complete timeline to show during a replay. */
  isFurnished: boolean;
  nextReportMs: number;
  nextPictureMs: number;
  /** An update is pending. */
  isOwed: boolean;
}

async function grant(workerRequest: WorkerRequest, branch: Branch, post: Post): Promise<Branch> {
  if (workerRequest.type !== "taken") post.isOwed = true;
  switch (workerRequest.type) {
    case "begin":
      post.nextPictureMs = 0;
      return new Branch(workerRequest, branch, drain);
    case "run":
      branch.running = workerRequest.running;
      break;
    case "speed":
      branch.perSecond = workerRequest.perSecond;
      break;
    case "step":
      await branch.step();
      break;
    case "act":
      await branch.act(workerRequest.deed);
      break;
    case "beside":
      scope.postMessage(branch.beside(workerRequest.atUs, workerRequest.direction));
      return branch;
    case "look":
      branch.view = workerRequest.view;
      break;
    case "taken":
      post.isTaken = true;
      post.nextPictureMs = clock() + Math.min(2000, workerRequest.ms * SHARE);
      return branch;
    default:
      await prove(workerRequest);
  }
  // Show the effect of a user action immediately.
  post.nextReportMs = 0;
  return branch;
}

async function prove(request: Proving): Promise<void> {
  const { scenario: name, seed, safetyMs, regions, recorded } = request;
  const known = SCENARIOS.find((one) => one.name === name);
  if (known === undefined) throw new Error(`there is no scenario ${name}`);
  const workload = regions === undefined ? known.workload : { ...known.workload, regions };
  const scenario = { ...known, workload, safetyMs: safetyMs ?? known.safetyMs };
  const options = { ...DEFAULT_OPTIONS, recorded: recorded === true };
  const result = await runSeed(scenario, seed, drain, options);
  const { trace, events, violation, recording } = result;
  const verdict = violation === undefined ? "PASS" : "FAIL";
  scope.postMessage({ type: "proved", scenario: name, seed, trace, events, verdict, recording });
}

/** Sends an update if flow control allows. Returns when the next one is due. */
function report(branch: Branch, post: Post): number {
  const now = clock();
  if (!post.isOwed) return Infinity;
  if (now < post.nextReportMs) return post.nextReportMs - now;
  const isDue = post.isTaken && now >= post.nextPictureMs;
  const withPicture = isDue && !(branch.isReplaying && post.isFurnished);
  scope.postMessage(branch.toUpdate(withPicture));
  post.nextReportMs = now + REPORT_MS;
  if (withPicture) post.isTaken = false;
  if (withPicture && !branch.isReplaying) post.isFurnished = true;
  // The update stays pending until it includes a timeline.
  post.isOwed = !withPicture;
  if (!post.isOwed) return Infinity;
  return post.isTaken ? Math.max(REPORT_MS, post.nextPictureMs - now) : Infinity;
}

async function main(): Promise<void> {
  const first = { perSecond: 1, view: { us: 1_000_000 } };
  const nothing = { cluster: FIRST_PLAN, actions: [] };
  const begun = { branch: 0, play: nothing, untilUs: 0, running: false };
  let branch = new Branch(begun, first, drain);
  const post: Post = {
    isTaken: true,
    isFurnished: false,
    nextReportMs: 0,
    nextPictureMs: 0,
    isOwed: false,
  };
  const next = (): WorkerRequest | undefined =>
    takeWorkerRequest(workerRequests, branch.isReplaying);
  // Wait for the page's first request.
  await rest(Infinity);
  for (;;) {
    for (let workerRequest = next(); workerRequest !== undefined; workerRequest = next()) {
      branch = await grant(workerRequest, branch, post);
    }
    // Also where the run ends within this slice, as it does with a violation.
    if (branch.hasWork) post.isOwed = true;
    await branch.drive(clock);
    const restMs = report(branch, post);
    if (workerRequests.length === 0) await rest(branch.hasWork ? RUNNING_REST_MS : restMs);
    // Requests that wait for a replay must not block new ones.
    else await drain();
  }
}

main().catch((error: unknown) => {
  const problem = error instanceof Error ? (error.stack ?? error.message) : String(error);
  scope.postMessage({ type: "failed", problem });
});
