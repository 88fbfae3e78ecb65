/** The handlers of a node, chained as in `server/node/`, before a store that answers when told. */
import { authorize } from "../../../engine/access/authorize.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { ResolveLockRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { BatchCommandsRequest } from "../../../engine/protocol/gen/tikvpb.ts";
import { isRepeatableRead } from "../../../engine/protocol/repeatable.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { INVALID_ARGUMENT, RESOURCE_EXHAUSTED } from "../../../engine/protocol/status.ts";
import { Admission } from "../../../engine/service/admission/admission.ts";
import { batchHandler } from "../../../engine/service/batch-commands.ts";
import { CallChecks } from "../../../engine/service/call-checks.ts";
import { forwarding } from "../../../engine/service/forwarding.ts";
import { SMALL_BYTES } from "../../../engine/service/admission/reply-gate.ts";
import type { Server, Timers, Waiter } from "../../../engine/service/ports.ts";
import { choosing, type Handler } from "../../../engine/service/rpc.ts";
import { NO_BACKLOG } from "../../../engine/store/reads/state.ts";
import { pick, type Random } from "../../base/random.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import { type SimulatedCall, unaryHandler } from "../../cluster/service/call.ts";
import { timersOf } from "../../cluster/service/timers.ts";
import type { World } from "../../kernel/world.ts";
import { type Asked, identityOf, keysIn } from "./calls.ts";
import { Grants, keysOf, NAMES, type Need } from "./grants.ts";
import { Link } from "./link.ts";

const CHECK = checkName("request path");
/** Methods that release locks or keep them alive, and so must not wait behind other requests. */
const URGENT = /Commit|Rollback|Resolve|HeartBeat|Check(Txn|Sec)/;
const UNDETERMINED = RegionError.make({ undeterminedResult: { message: "undetermined" } });

interface Running {
  readonly ticket: Ticket;
  readonly asked: Asked;
  readonly waiter: Waiter;
  readonly rpc: SimulatedCall;
}

export class Node implements Server {
  readonly world: World;
  readonly timers: Timers;
  readonly handler: Handler<SimulatedCall>;
  readonly grants: Grants = new Grants();
  /** Carries forwarded calls, back to this node. */
  readonly proxy: Link;
  /** The map's key is `identityOf` the request. */
  readonly asked: WeakMap<object, Asked> = new WeakMap();
  /** The store's responses that a client may get. */
  readonly responses: WeakMap<object, { asked: Asked; bytes: number }> = new WeakMap();
  readonly running: Set<Running> = new Set();
  /** What each request of the change feed needs, and those that have been allowed. */
  readonly needs: WeakMap<object, Need> = new WeakMap();
  readonly subscriptions: Set<{ rpc: SimulatedCall; need: Need; deniedUs: number }> = new Set();
  readonly admission: Admission;
  #lastTicket = 0;
  #isTurnDue = false;

  constructor(world: World) {
    this.world = world;
    const timers = (this.timers = timersOf(world));
    this.admission = new Admission({
      timers,
      memoryBytes: 0,
      storeId: () => 1,
      unfinishedReads: () => NO_BACKLOG,
      wake: () => this.#wake(),
      releaseWrites: () => undefined,
    });
    this.proxy = new Link(this, "proxy");
    const cancelAll = (rpc: SimulatedCall): void => {
      for (const one of this.running) if (one.rpc === rpc) this.#take(one).cancelled?.();
    };
    const unary = unaryHandler(cancelAll);
    const batch = batchHandler<SimulatedCall>({
      timers,
      cancelAll,
      cancel: (ticket) => {
        for (const one of this.running) if (one.ticket === ticket) this.#take(one).cancelled?.();
      },
      observe: () => undefined,
      feedback: undefined,
      afterStep: (run) => timers.set(0, run),
      queueOf: ({ connection }) => connection.queue,
    });
    const forward = forwarding<SimulatedCall>(
      {
        header: "forwarded-host",
        isMember: () => timers.nowMs() % 1000 < 900,
        refresh: (done) => timers.set(2, done),
        dial: ({ header }, _, events) =>
          this.proxy.open({ ...header, forwardTo: undefined }, events),
      },
      ({ header }) => header.forwardTo,
    );
    const feed: Handler<SimulatedCall> = {
      message: (rpc, request) => {
        const need = this.needs.get(request as object)!;
        this.check(this.grants.allows(userOf(rpc), need), "a denied subscription is served");
        this.subscriptions.add({ rpc, need, deniedUs: Infinity });
      },
    };
    this.handler = new CallChecks<SimulatedCall>({
      timers,
      enforces: true,
      rightsOf: (rpc) => this.grants.rightsOf(userOf(rpc)),
      decide: (_, ...asked) => authorize(...asked),
    }).before(
      choosing(({ header: { name, forwardTo } }) => {
        if (forwardTo !== undefined) return forward;
        return name === "BatchCommands" ? batch : name === "EventFeedV2" ? feed : unary;
      }),
    );
  }

  check(holds: boolean, problem: string, asked?: Asked): void {
    if (holds) return passed(this.world, CHECK);
    const subject = asked === undefined ? "" : `call ${asked.id} (${asked.call.method}) `;
    violated(this.world, CHECK, subject + problem, { nodes: [] });
  }

  sizeOf(response: unknown): number {
    return this.responses.get(response as object)?.bytes ?? 0;
  }

  /** A message arrives. The model decides on its calls first. */
  receive(rpc: SimulatedCall, message: unknown): void {
    if (rpc.ended) return;
    const batch = (message as Partial<BatchCommandsRequest>).requests;
    const requests = batch?.map(({ cmd }) => cmd!.value) ?? [message];
    const allows = (need: Need): boolean => this.grants.allows(userOf(rpc), need);
    const allowed = requests.flatMap((request) => {
      const asked = this.#askedOf(request);
      if (asked === undefined) return [];
      const isAllowed = allows({ ...asked.need, keys: limitOf(asked, request) ?? asked.need.keys });
      asked.wasDenied ||= !isAllowed;
      if (!isAllowed) return [];
      if (namesNoKeys(asked))
        asked.resolvable = keysOf(false).filter((key) => allows({ ...asked.need, keys: [key] }));
      return rpc.header.forwardTo === undefined ? [asked] : [];
    });
    for (const asked of allowed) asked.wasAllowed = true;
    rpc.receive(message);
    for (const asked of rpc.isDraining ? [] : allowed)
      if (URGENT.test(asked.call.method)) this.check(asked.runs > 0, "has to wait", asked);
  }

  ask(method: string, request: unknown, waiter: Waiter): Ticket {
    const [asked, rpc] = [this.#askedOf(request)!, waiter.call as SimulatedCall];
    this.check(asked.wasAllowed, "runs although it is denied", asked);
    this.check(!rpc.ended, "starts after its end", asked);
    this.check(++asked.runs === 1 || !asked.isWrite, "runs twice", asked);
    if (namesNoKeys(asked)) {
      const keys = limitOf(asked, request) ?? keysOf(false);
      const isLimited = keys.every((key) => asked.resolvable.includes(key));
      this.check(isLimited, "reaches the locks of other users", asked);
    }
    const ticket = Ticket(++this.#lastTicket);
    this.running.add({ ticket, asked, waiter, rpc });
    if (linkOf(rpc).limits(method, request)) linkOf(rpc).count(1);
    this.#wake();
    return ticket;
  }

  /** Without `random`, with a small reply. */
  answer(running: Running, random?: Random): void {
    const { asked, rpc } = running;
    const { method } = asked.call;
    const waiter = this.#take(running);
    const how = random && pick(random, [...Array<undefined>(20), "refuse", "undetermined"]);
    if (how === "refuse") {
      asked.runs -= 1;
      return waiter.refused(pick(random!, [INVALID_ARGUMENT, RESOURCE_EXHAUSTED]), "refused");
    }
    const regionError = how && /Prewrite|Commit/.test(method) ? UNDETERMINED : undefined;
    const response = TIKV_SERVICE.methods[method].response.make({ regionError });
    const bytes = random === undefined ? 1 : pick(random, [1, 100, 100, SMALL_BYTES + 1, 300_000]);
    this.responses.set(response, { asked, bytes });
    const { outbox, gate } = linkOf(rpc);
    const mustDrop = outbox.room <= 0 && bytes > SMALL_BYTES && gate !== undefined;
    const { room } = outbox;
    waiter.answered(response);
    if (mustDrop && !asked.isWrite && isRepeatableRead(method))
      this.check(outbox.room === room, "gets a large reply that finds no room", asked);
  }

  #wake(): void {
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    this.timers.set(0, () => {
      const isBusy = this.admission.turn();
      this.#isTurnDue = false;
      if (isBusy) this.#wake();
    });
  }

  #take(running: Running): Waiter {
    const { asked, rpc, waiter } = running;
    this.running.delete(running);
    if (linkOf(rpc).limits(asked.call.method, asked.call.request)) linkOf(rpc).count(-1);
    return waiter;
  }

  #askedOf(request: unknown): Asked | undefined {
    return this.asked.get(identityOf(request));
  }
}

const namesNoKeys = ({ need }: Asked): boolean =>
  need.right === "resolve" && need.keys.length === 0;

/** The keys to which a node has limited a call that names none. */
function limitOf(asked: Asked, request: unknown): readonly Key[] | undefined {
  const { ranges } = request as ResolveLockRequest;
  if (!namesNoKeys(asked) || ranges.length === 0) return undefined;
  return ranges.flatMap(({ startKey, endKey }) => keysIn(false, { start: startKey, end: endKey }));
}

const linkOf = ({ connection }: SimulatedCall): Link => connection as Link;

export const userOf = ({ header }: SimulatedCall): string => NAMES[header.caller]!;
