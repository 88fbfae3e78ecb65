/**
 * A story of `client-errors`: one operation runs on healthy stores, and then again with errors in
 * place of some answers. It must succeed, or fail with the reason for such an error.
 */
import type { ClientError } from "../../../client/core/errors.ts";
import type { CallOptions, Ports } from "../../../client/core/ports.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { PdCall, TikvCall } from "../../../engine/protocol/services.ts";
import { narrate } from "../../base/trace/trace.ts";
import { unloggedFaults } from "../../checkers/client/ended-transactions.ts";
import { exemptHeartbeats } from "../../checkers/heartbeats.ts";
import type { Story } from "../transactions/story.ts";

/** The client of one run. Its `ports` inject the errors. */
export type Caller = { story: Story; ports: Ports; signal: Ending; closed: Ending };

export interface Operation {
  readonly name: string;
  /** Judges its result and its writes, and passes its failure, if any, to `ended`. */
  run(caller: Caller, ended: (failure: ClientError | undefined) => void): Promise<void>;
}

export interface InjectedError {
  readonly name: string;
  readonly methods: RegExp;
  answer(call: TikvCall | PdCall, send: () => Promise<unknown>, caller: Caller): unknown;
  /** The error also answers all later calls of the method. */
  readonly lasts?: boolean;
  /** What the operation may fail with. */
  readonly reasons?: readonly string[];
  /** The class of the pause before a retry, as in the Go client. */
  readonly backoff?: string;
}

/** The `number`th call of a method. */
type Place = { readonly method: string; readonly number: number };
type Plan = readonly (Place & InjectedError)[];
type Send = (address: string, call: TikvCall | PdCall, options: CallOptions) => Promise<unknown>;

const [RUNS, MOST_ERRORS] = [16, 3];
/** Calls that may follow the end of an operation, and may fail without failing it. */
const CLEAN_UP = /Commit|Rollback|Resolve|HeartBeat|CheckTxn|GCBarrier|Scatter|GCState|Members/;
/** Lookups of routes, which clean-up needs too. */
const ROUTING = /^Get(Region|Store)$/;
/**
 * After `expired`, these operations continue in smaller transactions, which read by other calls.
 */
const DIVIDED = /deleteRange|restore/;

export function mayFollowClose(operation: string, call: TikvCall | PdCall): boolean {
  const isProbe =
    (call.method === "KvBatchGet" || call.method === "RawBatchGet") &&
    call.request.keys.length === 0;
  // A close only stops a backup command. Its own client stays open for the clean-up.
  const mayProbe = isProbe && /backup|restore/.test(operation);
  return CLEAN_UP.test(call.method) || ROUTING.test(call.method) || mayProbe;
}

export async function tellErrors(
  story: Story,
  what: Operation,
  errors: readonly InjectedError[],
): Promise<void> {
  const usual: [Plan, Place[]] = [[], await runOnce(story, what, [], [])];
  for (let i = 0, last = usual; i < RUNS && usual[1].length > 0; i++) {
    const mayGrow = last[0].length < MOST_ERRORS && last[1].length > 0;
    const [plan, places] = mayGrow && story.oneIn(2) ? last : usual;
    const method = story.oneOf([...new Set(places.map((place) => place.method))]);
    const place = story.oneOf(places.filter((one) => one.method === method));
    const error = story.oneOf(errors.filter(({ methods }) => methods.test(method)));
    const next: Plan = [...plan, { ...place, ...error }];
    last = [next, await runOnce(story, what, next, usual[1])];
  }
}

/** Returns the calls that have followed the last error. `usual` are those of a run without any. */
async function runOnce(
  story: Story,
  operation: Operation,
  plan: Plan,
  usual: readonly Place[],
): Promise<Place[]> {
  const { world } = story;
  const errors = plan.map(({ name, method, number }) => `, ${name} at ${method} ${number}`);
  const expect = (holds: boolean, problem: string): void =>
    story.report(holds ? undefined : `${operation.name}${errors.join("")}: ${problem}`);
  const [given, client] = story.cluster.connect(`client ${story.id}/${story.faults++}`);
  const [counts, struck] = [new Map<string, number>(), new Set<Plan[number]>()];
  const places: Place[] = [];
  const inject = (to: Send, ...[address, call, options]: Parameters<Send>): unknown => {
    const [{ method }, send] = [call, () => to(address, call, options)];
    if (options.signal?.aborted === true) return send();
    const mayFollow = mayFollowClose(operation.name, call);
    expect(!closed.aborted || mayFollow, `it sends ${method} after close()`);
    const number = counts.set(method, (counts.get(method) ?? 0) + 1).get(method)!;
    const own = plan.filter((one) => one.method === method);
    const hit = own.find((one) => (one.lasts ? one.number <= number : one.number === number));
    if (plan.length > 0) exemptHeartbeats(world, client, Infinity);
    if (hit?.number === number) places.length = 0;
    if (hit === undefined) places.push({ method, number });
    return hit && struck.add(hit) ? Promise.resolve(hit.answer(call, send, caller)) : send();
  };
  const log: Ports["log"] = (event) => {
    given.log?.(event);
    if (event.message !== "back off") return;
    const backoff = plan.find(({ name }) => event.because.endsWith(name))?.backoff;
    expect((backoff ?? event.class) === event.class, `it pauses as for ${event.class}`);
  };
  const sends = given.transport as Readonly<Record<"tikv" | "pd", Send>>;
  const [tikv, pd] = [sends.tikv, sends.pd].map((to) => inject.bind(undefined, to));
  const [transport, closed] = [{ ...given.transport, tikv, pd }, new Ending()];
  const ports = { ...given, transport, log, closed } as Ports;
  const caller = { story, ports, closed, signal: new Ending() };
  narrate(world.trace, world.timeUs, "fault", operation.name + errors.join(""));
  unloggedFaults(world).count += 1;
  await operation.run(caller, (failure) => {
    const reasons = [...struck].flatMap((error) => error.reasons ?? []);
    // A second error can keep the client from learning what the first has done.
    if (struck.size > 1 && reasons.length > 0) reasons.push("undetermined");
    // A retry may do without the calls that only an error has caused.
    const isNeeded = ({ method }: Place): boolean =>
      !CLEAN_UP.test(method) && usual.some((one) => one.method === method);
    const final = [...struck].find((one) => one.lasts && one.reasons && isNeeded(one));
    const mayAvoid = final?.reasons?.[0] === "expired" && DIVIDED.test(operation.name);
    if (failure === undefined) expect(final === undefined || mayAvoid, "it succeeds");
    else expect(reasons.includes(failure.reason), `${failure.reason}: ${failure.message}`);
  });
  closed.abort();
  return places;
}
