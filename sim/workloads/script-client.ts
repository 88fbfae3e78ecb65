/**
 * A client whose code is a generator. It continues within the event that it has waited for, so it
 * costs less to simulate than an asynchronous one.
 */
import { GetMembersRequest, RequestHeader } from "../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../engine/protocol/services.ts";
import { clientState } from "../cluster/client-state.ts";
import { schedule } from "../kernel/event-queue.ts";
import { attempt, beginCall } from "../kernel/transport.ts";
import type { Call, Client, Machine, Outcome, World } from "../kernel/world.ts";
import { firstGuess, nextOperation, type Operation } from "./operations.ts";
import type { ClientContext } from "./definition.ts";

/** Each `yield` waits for one timer or answer. */
export type Script<T = void> = Generator<void, T, Outcome>;

export class ScriptClient implements Client {
  readonly world: World;
  readonly node: number;
  readonly name: string;
  leader: number;
  /** 0 until PD has answered. */
  clusterId = 0n;
  readonly #script: Script;
  #tag = 0;

  constructor(
    { world, node, name }: Pick<ClientContext, "world" | "node" | "name">,
    live: (client: ScriptClient) => Script,
  ) {
    this.world = world;
    this.node = node;
    this.name = name;
    this.leader = firstGuess(world, name);
    this.#script = live(this);
  }

  start(): void {
    this.#script.next();
  }

  wake(tag: number): void {
    if (tag === this.#tag) this.#script.next();
  }

  answered(tag: number, outcome: Outcome): void {
    if (tag === this.#tag) this.#script.next(outcome);
  }

  /** Ends the current sleep. */
  interrupt(): void {
    this.wake(this.#tag);
  }

  /** Runs one operation after another, until the world stops its clients or `body` gives false. */
  *operate(thinkUs: number, body: (operation: Operation) => Script<boolean | void> | void): Script {
    const { world, name } = this;
    let operation = nextOperation(world, name, 0, thinkUs);
    while (operation !== undefined) {
      yield* this.sleep(operation.waitUs);
      if (!clientState(world).clientsActive || (yield* body(operation) ?? []) === false) return;
      operation = nextOperation(world, name, operation.number + 1, thinkUs);
    }
  }

  *sleep(us: number): Script {
    const { queue, timeUs } = this.world;
    schedule(queue, timeUs + us, { type: "wake", client: this, tag: ++this.#tag });
    yield;
  }

  *call(server: Machine, request: Call["request"], timeoutUs: number): Script<Outcome> {
    const owner = { type: "client", client: this, tag: ++this.#tag } as const;
    beginCall(this.world, this.node, server, request, timeoutUs, owner);
    return yield;
  }

  /** Until the cluster's id is known, it asks for that in place of `call`. */
  *askPd(call: (header: RequestHeader) => PdCall, timeoutUs: number): Script<PdReply | undefined> {
    const asked = call(RequestHeader.make({ clusterId: this.clusterId }));
    const first = { method: "GetMembers", request: GetMembersRequest.make() } as const;
    const [request, expiresUs] = [
      this.clusterId === 0n ? first : asked,
      this.world.timeUs + timeoutUs,
    ];
    attempt(this.world, { client: this, tag: ++this.#tag, request, expiresUs, asked: 0 });
    const outcome = yield;
    const reply = outcome.type === "reply" ? (outcome.reply as PdReply) : undefined;
    if (reply?.method === "GetMembers") this.clusterId = reply.response.header?.clusterId ?? 0n;
    return reply;
  }
}
