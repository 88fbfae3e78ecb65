/**
 * Runs a placement member's state machine on its disk, and tracks its pending calls and admin
 * commands. It opens no port: `pd-server.ts` connects it to the network, and `rutile/embedded`
 * calls it directly.
 */
import { unreachable } from "../../engine/base/assert.ts";
import * as engine from "../../engine/placement/index.ts";
import type {
  PlacementCall,
  PlacementEffect,
  PlacementInput,
  PlacementState,
} from "../../engine/placement/index.ts";
import { methodOfPath } from "../../engine/placement/methods.ts";
import { UNKNOWN } from "../../engine/protocol/status.ts";
import { readClocks } from "../../runtime/clock.ts";
import { createDriver, type Driver, type Pacing } from "../../runtime/driver.ts";
import { hideNodeFiles } from "../../runtime/files/git-ignore.ts";
import type { NodeDisk } from "../../runtime/files/node-disk.ts";
import { describeError, type Logger } from "../../runtime/log.ts";
import { Requests } from "../service/requests.ts";
import { Streams } from "../service/streams.ts";
import { timingLogWrite } from "../timing/log-writes.ts";
import type { Histogram } from "../../runtime/metrics/histogram.ts";
import { closeLog } from "./close-log.ts";
import { FileWatch } from "./file-watch.ts";
import { type Failed, logEffect } from "./node.ts";
import { MEMBER_RESERVE_BYTES } from "./reserved-space.ts";

/** A member as read from its directory. Nothing is written before its host starts. */
export interface OpenedMember {
  readonly disk: NodeDisk;
  readonly state: PlacementState;
  readonly effects: readonly PlacementEffect[];
}

export interface MemberHostOptions extends Pacing {
  readonly logger: Logger;
  readonly failed: Failed;
  readonly send: (effect: Extract<PlacementEffect, { readonly type: "send" }>) => void;
  /** The response that the caller gets. */
  readonly responseOf: (reply: engine.PlacementReply) => unknown;
  readonly called?: (call: PlacementCall) => void;
  /** Sees the state after each step. */
  readonly stepped?: (state: PlacementState) => void;
  /** Gets the seconds of each write of the log. */
  readonly logWrites?: Histogram;
  /** The store's disk, in an embedded database. */
  readonly sibling?: NodeDisk;
}

/** A string says why the directory cannot be used. */
export function openMember(disk: NodeDisk, config: engine.PlacementConfig): OpenedMember | string {
  const machine = engine.open(disk, config, readClocks());
  if (machine.ok) return { disk, state: machine.state, effects: machine.effects };
  const { reason, file, offset, detail } = machine;
  const where = reason === "foreign" ? "" : `/${file} at byte ${offset}`;
  return `${disk.directory}${where}: ${detail}`;
}

export class MemberHost {
  readonly driver: Driver<PlacementState, PlacementInput>;
  readonly requests: Requests;
  readonly orders: Requests;
  readonly watches: Streams<engine.WatchCall> = new Streams(
    (input) => this.driver.push(input),
    methodOfPath,
  );
  readonly files: FileWatch;
  readonly #disk: NodeDisk;
  readonly #options: MemberHostOptions;
  #hasFailed = false;
  /** The log is closed once, however often the host is stopped. */
  #logClosed: Promise<void> | undefined;

  constructor({ disk, state, effects }: OpenedMember, options: MemberHostOptions) {
    this.#disk = disk;
    this.#options = options;
    this.driver = createDriver<PlacementState, PlacementInput, PlacementEffect>({
      machine: {
        step(before, now, inputs) {
          const next = engine.step(before, now, inputs);
          options.stepped?.(next.state);
          return next;
        },
      },
      state,
      effects,
      perform: (effect) => this.#perform(effect),
      tick: { type: "tick" },
      schedule: options.schedule,
      tickMs: engine.TICK_MS,
      failed: (error) => {
        this.#hasFailed = true;
        this.#end(describeError(error));
      },
    });
    this.files = new FileWatch({
      disk,
      storage: () => this.driver.state.storage,
      others: () => engine.catalogFiles(this.driver.state),
      sibling: options.sibling,
      logger: options.logger,
      lost: (cause) => this.#end(cause),
    });
    this.requests = new Requests({
      request: (ticket, method, request) => {
        // The service tables pair each method with its request.
        const call = { method, request } as PlacementCall;
        options.called?.(call);
        this.driver.push({ type: "request", ticket, call });
      },
      cancelled: (ticket) => this.driver.push({ type: "cancelled", ticket }),
    });
    this.orders = new Requests({
      request: (ticket, _, order) =>
        this.driver.push({ type: "admin", ticket, order: order as engine.AdminOrder }),
      // A cancelled call does not undo an admin command.
      cancelled: () => undefined,
    });
  }

  start(): void {
    if (this.#disk.pinned !== undefined) hideNodeFiles(this.#disk.pinned);
    this.files.start();
    this.driver.start();
    this.#disk.reserveSpace(MEMBER_RESERVE_BYTES, () => MEMBER_RESERVE_BYTES);
  }

  /** The disk may be closed afterwards. */
  async stop(): Promise<void> {
    this.driver.stop();
    if (this.files.finish() === undefined && !this.#hasFailed)
      await (this.#logClosed ??= closeLog(this.#disk, this.driver.state.storage));
  }

  #end(reason: string): void {
    this.driver.stop();
    this.#options.failed(this.files.finish() ?? reason);
  }

  #perform(effect: PlacementEffect): void {
    const options = this.#options;
    switch (effect.type) {
      case "send":
        options.send(effect);
        return;
      case "write":
        this.#disk.perform(effect, timingLogWrite(effect, options.logWrites, this.driver.push));
        return;
      case "reply":
        this.requests.answer(effect.ticket, options.responseOf(effect.reply));
        return;
      case "refuse":
        this.requests.refuse(effect.ticket, effect.code, effect.message);
        return;
      case "stream":
        this.watches.perform(effect);
        return;
      case "admin_done":
        if (effect.ok) this.orders.answer(effect.ticket, effect.scattered);
        else this.orders.refuse(effect.ticket, UNKNOWN, effect.message);
        return;
      case "log":
        logEffect(options.logger, effect);
        return;
      case "stop":
        this.#end(`${effect.reason} (data directory: ${this.#disk.directory})`);
        return;
      default:
        unreachable(effect);
    }
  }
}
