/** One `open` of a shared database: performs the effects of `ownership.ts`. */
import { randomInt } from "node:crypto";
import { unreachable } from "../../engine/base/assert.ts";
import { timedOutAfter } from "../../client/core/calls/error-texts.ts";
import { ClientError } from "../../client/core/errors.ts";
import { MAX_TIMER_MS } from "../../client/node/clock.ts";
import { makeDirectory } from "../../runtime/files/directory.ts";
import { problemOf } from "../../runtime/problem.ts";
import { HAS_UNIX_SOCKETS } from "../../runtime/system.ts";
import { NO_ADDRESS } from "../config.ts";
import { layoutProblem, withSharingAdvice } from "../directory.ts";
import { type Nodes, type NodesOptions, realClock } from "../nodes.ts";
import { clearTimeout, setTimeout } from "../real-timers.ts";
import { describeSilence, type Guest, joinOwner } from "./guest.ts";
import { findSocket, isOfTool } from "./handshake.ts";
import { becomeOwner } from "./owner.ts";
import * as ownership from "./ownership.ts";
import type { Effect, Ending, Input, Participant } from "./ownership.ts";
import { takeoverDenial } from "./permissions.ts";
import { PinnedDatabase } from "./pinned-database.ts";
import { becomeReader } from "./reader.ts";
import { type Role, SharedTransport } from "./transport.ts";
import { UnstoredCalls } from "./unstored-calls.ts";

const NO_SOCKETS =
  "the option shared needs a Unix socket in the directory, which Node.js cannot create on Windows. " +
  "Use WSL, or start servers: see rutile/docs/build/embedded.md#moving-to-a-cluster";

export interface Sharing {
  readonly participant: Participant;
  /** Limits the wait of `open` for another process. */
  readonly timeoutMs: number;
  readonly mayCreate: boolean;
  /** Called when a reader's role ends. Its nodes may have split or merged regions in memory. */
  readonly forgetRegions: () => void;
}

/** Rejects with a `ClientError`. */
export async function startSharedNodes(
  options: NodesOptions,
  sharing: Sharing,
): Promise<SharedNodes> {
  if (!HAS_UNIX_SOCKETS) throw new ClientError("refused", NO_SOCKETS);
  const { directory } = options;
  const layout = (): string | undefined => layoutProblem(directory, sharing.mayCreate);
  // An owner may be creating the files, and may have left again before its socket is looked for.
  const problem = layout() && findSocket(directory) === undefined ? layout() : undefined;
  if (problem !== undefined) throw new ClientError("refused", problem);
  let pinned: PinnedDatabase;
  try {
    if (sharing.mayCreate) makeDirectory(directory);
    pinned = new PinnedDatabase(directory);
  } catch (error) {
    throw new ClientError("refused", `cannot open ${directory}: ${problemOf(error)}`);
  }
  const nodes = new SharedNodes(options, sharing, pinned);
  await nodes.start();
  return nodes;
}

export class SharedNodes implements Nodes {
  readonly transport: SharedTransport = new SharedTransport();
  readonly direct: Nodes["direct"] = this.transport.direct;
  readonly endpoints: readonly string[] = [NO_ADDRESS];
  readonly storedTs: undefined = undefined;
  /** Whether no process had the database open before this one. */
  wasClosed = false;
  readonly #options: NodesOptions;
  readonly #sharing: Sharing;
  readonly #pinned: PinnedDatabase;
  readonly #clock = realClock();
  readonly #unstored = new UnstoredCalls();
  readonly #seen = new Set<string>();
  readonly #warned = new Set<string>();
  readonly #opened = Promise.withResolvers<void>();
  readonly #ended = Promise.withResolvers<void>();
  #state!: ownership.State;
  /** Shortens the effect in progress. */
  #aborting = new AbortController();
  #role: Role | undefined;
  #isReader = false;
  /** The permission that a takeover lacked when an owner was last found. */
  #denial: string | undefined;

  constructor(options: NodesOptions, sharing: Sharing, pinned: PinnedDatabase) {
    this.#options = options;
    this.#sharing = sharing;
    this.#pinned = pinned;
  }

  async start(): Promise<void> {
    const timeoutMs = Math.min(this.#sharing.timeoutMs, MAX_TIMER_MS);
    const timer = setTimeout(() => this.#push({ type: "timed_out" }), timeoutMs);
    this.#apply(ownership.start(this.#sharing.participant));
    await this.#opened.promise.finally(() => clearTimeout(timer));
  }

  stop(): Promise<void> {
    this.#push({ type: "close" });
    return this.#ended.promise;
  }

  #push(input: Input): void {
    if ("detail" in input) this.transport.problem = input.detail;
    this.#apply(ownership.step(this.#state, input, this.#clock.nowMs()));
  }

  #apply({ state, effects }: ownership.Step): void {
    this.#state = state;
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: Effect): void {
    switch (effect.type) {
      case "look":
        return this.#await(() => Promise.resolve(this.#look()));
      case "join":
        return this.#await((signal) => this.#join(effect.socket, effect.wantsHandover, signal));
      case "own":
        return this.#await(() => this.#own());
      case "read":
        return this.#await((signal) => this.#read(signal));
      case "pause":
        return this.#await(async (signal) => {
          await this.#clock.sleep(randomInt(effect.limitMs), signal);
          return { type: "resumed" };
        });
      case "serve":
        return this.#serve(this.#role!);
      case "release":
        return this.#await(() => this.#release());
      case "abort":
        return this.#aborting.abort();
      case "stop_calls":
        if (effect.ending.type === "failed")
          this.#options.failed(withSharingAdvice(effect.ending.cause));
        return this.transport.close();
      case "end":
        return this.#end(effect.ending);
      default:
        return unreachable(effect);
    }
  }

  #await(work: (signal: AbortSignal) => Promise<Input>): void {
    this.#aborting = new AbortController();
    const { signal } = this.#aborting;
    void (async () => work(signal))()
      .catch((error: unknown) => this.#failureOf(error))
      .then((input) => this.#push(input));
  }

  /** A removal explains whatever else has failed. */
  #failureOf(error: unknown): Input {
    const cause = `cannot share ${this.#options.directory}: ${problemOf(error)}`;
    return { type: "failed", cause: this.#pinned.problem() ?? cause };
  }

  #look(): Input {
    const directory = this.#pinned.path();
    const cause = this.#pinned.problem();
    if (cause !== undefined) {
      // An idle application would learn it only from its next call.
      if (this.#sharing.participant === "application" && this.#state.hasServed)
        this.#warnOnce("the database has stopped", { cause }, cause);
      return { type: "failed", cause };
    }
    const socket = findSocket(directory);
    this.#denial = socket === undefined ? undefined : takeoverDenial(directory);
    return { type: "looked", socket, mayOwn: this.#denial === undefined };
  }

  async #join(socket: string, wantsHandover: boolean, signal: AbortSignal): Promise<Input> {
    this.transport.problem = describeSilence(socket);
    const guest = await joinOwner(this.#pinned.directory(), socket, wantsHandover, signal);
    if ("type" in guest) return guest;
    if (this.#sharing.participant === "application") this.#checkGuest(guest, socket);
    return this.#acquire(guest, false, signal);
  }

  async #own(): Promise<Input> {
    const directory = this.#pinned.path();
    const { participant, mayCreate } = this.#sharing;
    const isTakeover = this.#state.hasServed;
    this.transport.problem = "this process is taking over";
    const owner = await becomeOwner(
      { ...this.#options, directory, isTakeover },
      {
        isTool: participant !== "application",
        seen: this.#seen,
        problem: () => this.#pinned.problem() ?? layoutProblem(directory, mayCreate),
      },
    );
    if ("type" in owner) return owner;
    this.#options.log("info", "this process owns the shared database", { directory });
    if (!isTakeover) this.wasClosed = true;
    this.#role = owner;
    return { type: "acquired" };
  }

  async #read(signal: AbortSignal): Promise<Input> {
    this.transport.problem = "this process is opening its files";
    const reader = await becomeReader({ ...this.#options, directory: this.#pinned.path() });
    if ("type" in reader) return reader;
    if (!this.#state.hasServed) this.wasClosed = true;
    const transport = this.#unstored.record(reader.transport);
    return this.#acquire({ ...reader, transport }, true, signal);
  }

  async #acquire(role: Role, isReader: boolean, signal: AbortSignal): Promise<Input> {
    const obstacle = await this.#unstored.repeat(role, !isReader, signal);
    if (obstacle !== undefined) return role.stop().then(() => obstacle);
    this.#role = role;
    this.#isReader = isReader;
    return { type: "acquired" };
  }

  #serve(role: Role): void {
    this.#pinned.pinFolders();
    this.transport.use(role);
    this.#opened.resolve();
    void role.ended.then((end) => this.#role === role && this.#push(end));
  }

  async #release(): Promise<Input> {
    const role = this.#role!;
    this.#role = undefined;
    this.transport.problem = "its owner is changing";
    this.transport.use(undefined);
    await role.stop();
    if (this.#isReader) this.#sharing.forgetRegions();
    return { type: "released" };
  }

  #end(ending: Ending): void {
    this.#pinned.close();
    this.#ended.resolve();
    if (ending.type === "failed")
      this.#opened.reject(new ClientError("refused", withSharingAdvice(ending.cause)));
    if (ending.type !== "timed_out") return;
    const cause = `the database in ${this.#options.directory}: ${this.transport.problem}`;
    const message = `${timedOutAfter(this.#sharing.timeoutMs)}: ${cause}`;
    this.#opened.reject(new ClientError("timeout", message));
  }

  /** Both are warnings, because such a guest works for as long as another process is the owner. */
  #checkGuest({ ownersGcLifeTimeMs: owner }: Guest, socket: string): void {
    const own = this.#options.gcLifeTimeMs;
    if (own !== owner && !isOfTool(socket)) {
      const message = "only the owner's gcLifeTimeMs applies: give all processes the same value";
      this.#warnOnce(message, { own, owner }, `${own} here, ${owner} there`);
    }
    const cause = this.#denial;
    if (cause === undefined) return;
    const message = "this process cannot take over, so its calls will fail while no other owns it";
    this.#warnOnce(message, { cause }, cause);
  }

  #warnOnce(message: string, fields: Record<string, string | number>, detail: string): void {
    if (this.#warned.has(message)) return;
    this.#warned.add(message);
    const { directory, log, warn } = this.#options;
    log("warn", message, fields);
    warn(`${directory}: ${message} (${detail})`);
  }
}
