/** A user's transport to the node, and what each answer must be. */
import { failed } from "../../../client/core/transport/call-failures.ts";
import { CommandStream } from "../../../client/core/transport/command-stream.ts";
import type { Answer, CallOptions } from "../../../client/core/ports.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { TIKV_SERVICE, type TikvCall, type TikvReply } from "../../../engine/protocol/services.ts";
import { DEADLINE_EXCEEDED, DENIED, OK, type Status } from "../../../engine/protocol/status.ts";
import type { StreamEvents } from "../../../engine/service/rpc.ts";
import { show } from "../../checkers/protocol/match.ts";
import { partSetting } from "../part.ts";
import { type Asked, identityOf } from "./calls.ts";
import { Link } from "./link.ts";
import type { Node } from "./node.ts";

type Done = (answer: Answer<TikvReply>) => void;

export class Client {
  readonly link: Link;
  readonly commands: CommandStream;
  readonly pending: Map<Asked, Ending> = new Map();
  readonly #node: Node;
  readonly #caller: number;

  constructor(node: Node, name: string, caller: number) {
    const { timers, world } = node;
    [this.#node, this.#caller, this.link] = [node, caller, new Link(node, name)];
    const forwardTo = partSetting(world, `${name}/forwards`, false, [true]) ? "node" : undefined;
    const method = TIKV_SERVICE.methods.BatchCommands;
    const header = { name: "BatchCommands", method, caller, forwardTo };
    this.commands = new CommandStream({
      timers,
      afterTurn: (run) => timers.set(0, run),
      open: (events) => this.link.open(header, events as StreamEvents<unknown>),
      sendAlone: (...args) => this.#sendAlone(caller, ...args),
    });
  }

  /** The call of another `caller` goes alone. */
  call(asked: Asked, timeoutMs: number, caller: number = this.#caller): void {
    const node = this.#node;
    const options = { timeoutMs, signal: new Ending() };
    // A command that is sent again alone has its timeout again.
    const latestMs = node.timers.nowMs() + 2 * timeoutMs + 1;
    const done: Done = (answer) => {
      node.check(this.pending.delete(asked), "is answered twice", asked);
      node.check(node.timers.nowMs() <= latestMs, "outlasts its deadline", asked);
      this.#judge(asked, answer);
    };
    node.asked.set(identityOf(asked.call.request), asked);
    this.pending.set(asked, options.signal);
    if (caller === this.#caller && this.link.gate !== undefined)
      this.commands.call(asked.call, options, done);
    else this.#sendAlone(caller, asked.call, options, done);
  }

  #judge(asked: Asked, answer: Answer<TikvReply>): void {
    const node = this.#node;
    if (!answer.ok && answer.reason !== "refused" && answer.isUnsent !== true) return;
    const given = answer.ok ? node.responses.get(answer.reply.response) : undefined;
    if (given !== undefined)
      return node.check(given.asked === asked, "gets the reply to another call", asked);
    const text = answer.ok ? show(answer.reply.response) : `error ${answer.message}`;
    node.check(/error/i.test(text), "succeeds without the store", asked);
    node.check(!asked.isWrite || asked.runs === 0, "is refused although it has run", asked);
    node.check(asked.wasDenied || !text.includes(DENIED), "is denied against the policy", asked);
  }

  #sendAlone(caller: number, call: TikvCall, { timeoutMs, signal }: CallOptions, done: Done): void {
    const { timers } = this.#node;
    const { method: name, request } = call;
    let response: unknown;
    const ended = (status: Status): void => {
      timers.clear(timer);
      signal?.removeEventListener("abort", giveUp);
      const reply = { method: name, response } as TikvReply;
      done(status.code === OK ? { ok: true, reply } : failed(status, signal));
    };
    const giveUp = (): void => {
      stream.cancel();
      ended({ code: DEADLINE_EXCEEDED, message: "deadline exceeded" });
    };
    const header = { name, method: TIKV_SERVICE.methods[name], caller };
    const stream = this.link.open(header, { message: (message) => (response = message), ended });
    const timer = timers.set(timeoutMs, giveUp);
    signal?.addEventListener("abort", giveUp);
    stream.send(request);
  }
}
