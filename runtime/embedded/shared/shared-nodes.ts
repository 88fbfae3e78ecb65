/**
 * One `open` of a shared database. It joins the owner as a guest, or becomes the owner if there is
 * none, and does so again whenever the owner leaves. An owner stays one until it closes.
 */
import { randomInt } from "node:crypto";
import { accessSync, closeSync, constants } from "node:fs";
import { TIMEOUT_MS } from "../../../engine/client/calls/backoff.ts";
import { timedOutAfter } from "../../../engine/client/calls/error-texts.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { leadsTo, type PinnedDirectory, pinDirectory } from "../../files/directory.ts";
import { makeDirectory } from "../../files/disk.ts";
import { problemOf } from "../../problem.ts";
import { HAS_UNIX_SOCKETS } from "../../system.ts";
import { NO_ADDRESS } from "../config.ts";
import { layoutProblem, withSharingAdvice } from "../directory.ts";
import { type Nodes, type NodesOptions, realClock } from "../nodes.ts";
import { clearTimeout, setTimeout } from "../real-timers.ts";
import { describeSilence, type Guest, joinOwner } from "./guest.ts";
import { findSocket } from "./handshake.ts";
import { becomeOwner } from "./owner.ts";
import { type Role, SharedTransport } from "./transport.ts";

const NO_SOCKETS =
  "the option shared needs a Unix socket in the directory, which Node.js cannot create on Windows. " +
  "Use WSL, or start servers: see rutile/docs/build/embedded.md#moving-to-a-cluster";
/** Candidates can refuse each other, so each pauses for a random time below a growing limit. */
const FIRST_PAUSE_MS = 10;
const MAX_PAUSE_MS = 250;
/** A killed owner loses its locks one by one, and `ctl` holds them briefly. */
const UNSHARED_WAIT_MS = 1000;
/** A tool takes over only if no application has done so in this time. */
const TOOL_WAIT_MS = 1000;

/** A command beside the application. It adopts the `gcLifeTimeMs` of the owner that it joins. */
interface Tool {
  readonly timeoutMs: number;
}

/** Rejects with a `ClientError`. */
export async function startSharedNodes(options: NodesOptions, tool?: Tool): Promise<Nodes> {
  if (!HAS_UNIX_SOCKETS) throw new ClientError("refused", NO_SOCKETS);
  const { directory } = options;
  const problem = layoutProblem(directory, true);
  // An owner may be creating the files.
  if (problem !== undefined && findSocket(directory) === undefined)
    throw new ClientError("refused", problem);
  let nodes: SharedNodes | undefined;
  try {
    makeDirectory(directory);
    accessSync(directory, constants.W_OK);
    nodes = new SharedNodes(options, tool !== undefined);
    await nodes.start(tool?.timeoutMs ?? TIMEOUT_MS);
    return nodes;
  } catch (error) {
    await nodes?.stop();
    if (error instanceof ClientError) throw error;
    throw new ClientError("refused", `cannot share ${directory}: ${problemOf(error)}`);
  }
}

class SharedNodes implements Nodes {
  readonly transport = new SharedTransport();
  readonly direct = this.transport.direct;
  readonly endpoints = [NO_ADDRESS];
  readonly storedTs = undefined;
  readonly #isTool: boolean;
  readonly #pinned: PinnedDirectory;
  readonly #clock = realClock();
  /** Ends an election. */
  readonly #ending = new AbortController();
  #options: NodesOptions;
  #role: Role | undefined;
  #election: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;
  #hasWarned = false;

  constructor(options: NodesOptions, isTool: boolean) {
    this.#options = options;
    this.#isTool = isTool;
    this.#pinned = pinDirectory(options.directory);
  }

  async start(timeoutMs: number): Promise<void> {
    const timer = setTimeout(() => this.#ending.abort(), timeoutMs);
    await (this.#election = this.#elect(false)).finally(() => clearTimeout(timer));
    // An owner that has started slowly needs no further election.
    if (this.#ending.signal.aborted && this.#role?.direct === undefined)
      throw new ClientError("timeout", `${timedOutAfter(timeoutMs)}: ${this.transport.problem}`);
  }

  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop());
  }

  async #stop(): Promise<void> {
    this.#ending.abort();
    this.transport.close();
    await this.#election?.catch(() => undefined);
    try {
      await this.#role?.stop();
    } finally {
      closeSync(this.#pinned.fd);
    }
  }

  /** Returns when this process has a role, or is ending. */
  async #elect(isTakeover: boolean): Promise<void> {
    const { directory } = this.#options;
    const { signal } = this.#ending;
    const startMs = this.#clock.nowMs();
    const hasWaited = (ms: number): boolean => this.#clock.nowMs() - startMs >= ms;
    const seen = new Set<string>();
    for (let attempt = 0; !signal.aborted; attempt++) {
      if (isTakeover) this.#checkDirectory();
      if (await this.#join()) return;
      if (!signal.aborted && (!this.#isTool || hasWaited(TOOL_WAIT_MS))) {
        this.transport.problem = `this process is taking over the database in ${directory}`;
        const owner = await becomeOwner({ ...this.#options, isTakeover, failed: this.#fail }, seen);
        if ("transport" in owner) {
          this.#options.log("info", "this process owns the shared database", { directory });
          return this.#use(owner);
        }
        if (!isTakeover && !owner.isShared && hasWaited(UNSHARED_WAIT_MS))
          throw new ClientError("refused", withSharingAdvice(owner.detail));
        this.transport.problem = owner.detail;
      }
      const limitMs = Math.min(FIRST_PAUSE_MS * 2 ** attempt, MAX_PAUSE_MS);
      await this.#clock.sleep(randomInt(limitMs), signal);
    }
  }

  /** A client must never go on in another database, such as a new and empty one. */
  #checkDirectory(): void {
    const { path, fd } = this.#pinned;
    if (!leadsTo(path, fd)) throw new Error("its directory was moved or replaced while in use");
    if (layoutProblem(path, false) !== undefined)
      throw new Error(layoutProblem(path, true) ?? "its files were removed while in use");
  }

  async #join(): Promise<boolean> {
    const { directory } = this.#options;
    const socket = findSocket(directory);
    if (socket === undefined) return false;
    this.transport.problem = describeSilence(directory, socket);
    const guest = await joinOwner(this.#pinned, socket, this.#ending.signal);
    if (guest === undefined) return false;
    this.#compareOptions(guest);
    this.#use(guest);
    void guest.ownerLeft.then(() => this.#takeOver(guest));
    return true;
  }

  #takeOver(guest: Guest): void {
    if (this.#ending.signal.aborted) return;
    this.#use(undefined);
    this.#election = guest.stop().then(() => this.#elect(true));
    this.#election.catch((error: unknown) => this.#fail(problemOf(error)));
  }

  #use(role: Role | undefined): void {
    this.#role = role;
    this.transport.use(role);
  }

  #compareOptions({ ownersGcLifeTimeMs }: Guest): void {
    if (this.#isTool) this.#options = { ...this.#options, gcLifeTimeMs: ownersGcLifeTimeMs };
    const { directory, gcLifeTimeMs, log, warn } = this.#options;
    if (gcLifeTimeMs === ownersGcLifeTimeMs || this.#hasWarned) return;
    this.#hasWarned = true;
    const message = "only the owner's gcLifeTimeMs applies: give all processes the same value";
    log("warn", message, { own: gcLifeTimeMs, owner: ownersGcLifeTimeMs });
    warn(`${directory}: ${message} (${gcLifeTimeMs} here, ${ownersGcLifeTimeMs} there)`);
  }

  /** Releases the directory, so that the other processes can try it, and learn the cause. */
  readonly #fail = (cause: string): void => {
    this.#options.failed(cause);
    // `close` reports an error of this.
    this.stop().catch(() => undefined);
  };
}
