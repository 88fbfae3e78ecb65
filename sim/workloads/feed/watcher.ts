/**
 * An application that keeps a copy of a range by `client.watch`. It is slow at times, stops and
 * resumes, and begins again with a snapshot when it must. It runs until `stop`, also after the
 * faults.
 */
import { Key, keyToBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { ClientError } from "../../../client/core/errors.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { DENIED } from "../../../engine/protocol/status.ts";
import { CheckedWatch, feedViolated, oracleSamples } from "../../checkers/feed.ts";
import { archiveOf } from "../../checkers/version-archive.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import type { World } from "../../kernel/world.ts";
import { between, chance, pick, type Random } from "../../base/random.ts";
import { countOutcome } from "../../checkers/history.ts";
import { failureOf, type Library, TIMEOUT } from "../library.ts";
import { DELETED_PREFIX, WRITTEN_PREFIX } from "./writer.ts";
import { watchedKeyspace } from "../../cluster/keyspaces.ts";
import { clientState } from "../../cluster/client-state.ts";
import type { WatchSteps } from "../../checkers/client/watch-steps.ts";

const prefixRange = (prefix: string): KeyRange => ({
  start: Key(prefix),
  end: prefixEnd(Key(prefix)),
});

const RANGES: readonly KeyRange[] = [
  prefixRange(""),
  prefixRange(WRITTEN_PREFIX),
  prefixRange(DELETED_PREFIX),
  { start: Key(WRITTEN_PREFIX), end: Key("") },
  { start: Key(`${WRITTEN_PREFIX}3`), end: Key("") },
  { start: Key(""), end: Key(DELETED_PREFIX) },
];

export const GRANTED_PREFIXES: readonly string[] = [WRITTEN_PREFIX, DELETED_PREFIX];
const GRANTED_RANGES: readonly KeyRange[] = [
  ...GRANTED_PREFIXES.map(prefixRange),
  { start: Key(`${WRITTEN_PREFIX}3`), end: prefixEnd(Key(WRITTEN_PREFIX)) },
  prefixRange(`${WRITTEN_PREFIX}5`),
];

export interface WatcherKind {
  /** The watcher's client may read only `GRANTED_PREFIXES`. */
  readonly hasGrants: boolean;
  /** The watcher is its client's second, and asks for no `progress` during the faults. */
  readonly isQuiet: boolean;
  readonly smallBufferBytes: number;
}

/** A snapshot and what watches have added to it. */
interface Copy {
  readonly range: KeyRange;
  readonly delivery: CheckedWatch;
}

export class Watcher {
  library: Library | undefined;
  hasStopped = false;
  readonly #world: World;
  readonly #steps: WatchSteps;
  readonly name: string;
  readonly #kind: WatcherKind;
  readonly #random: Random;
  #copy: Copy | undefined;
  #session = new Ending();
  #isStopping = false;
  #bufferBytes: number;

  constructor(world: World, name: string, steps: WatchSteps, kind: WatcherKind) {
    this.#world = world;
    this.#steps = steps;
    this.name = name;
    this.#kind = kind;
    this.#random = seededDraws(
      world.decisions,
      `client/${name}/${kind.isQuiet ? "quiet " : ""}watch`,
    );
    this.#bufferBytes = pick(this.#random, [kind.smallBufferBytes, 1 << 28]);
  }

  get position(): bigint {
    return this.#copy?.delivery.hasSnapshot === true ? this.#copy.delivery.resolvedTs : 0n;
  }

  stop(): void {
    this.#isStopping = true;
    this.#session.abort();
    this.#world.needsDrain = true;
  }

  async run(library: Library): Promise<void> {
    const { clock } = library.cluster.ports;
    this.library = library;
    while (!this.#isStopping) {
      const failure = await failureOf(this.#watch(library));
      if (failure !== undefined) this.#onFailure(failure);
      countOutcome(this.#world, this.name, "watch", failure === undefined ? "ok" : "refused");
      if (!this.#isStopping) await clock.sleep(pick(this.#random, [0, 100, 2000]), undefined);
    }
    this.hasStopped = true;
  }

  async #watch(library: Library): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    const { clock } = library.cluster.ports;
    const session = (this.#session = new Ending());
    const sampled = await this.#sample(library);
    const copy = this.#copy?.delivery.hasSnapshot === true ? this.#copy : this.#newCopy(sampled);
    const untilUs = world.timeUs + pick(random, [1e6, 4e6, Infinity]);
    const isQuiet = this.#kind.isQuiet && clientState(world).clientsActive;
    if (isQuiet) void clock.sleep(pick(random, [3000, 8000]), session).then(() => session.abort());
    if (isQuiet && this.#kind.hasGrants && chance(random, 300_000))
      await this.#watchOutsideGrants(library, session);
    const holdMs = pick(random, [0, 2000, 10_000]);
    this.#steps.onStart(copy.delivery);
    let movedUs = world.timeUs;
    const events = library.txn.watch({
      start: keyToBytes(copy.range.start),
      end: keyToBytes(copy.range.end),
      from: copy.delivery.resolvedTs,
      snapshot: !copy.delivery.hasSnapshot,
      progress: !isQuiet,
      holdMs,
      bufferBytes: this.#bufferBytes,
      signal: session,
    });
    for await (const event of events) {
      // A quiet watch also advances without events.
      this.#steps.onEvent(copy.delivery, event.commitTs, isQuiet ? 0 : movedUs + holdMs * 1000);
      movedUs = world.timeUs;
      copy.delivery.onEvent(event);
      if (!clientState(world).clientsActive || event.partial === true) continue;
      if (world.timeUs >= untilUs) return;
      if (event.changes.length === 0) await this.#sample(library);
      if (event.changes.length === 0 && chance(random, 100_000))
        await clock.sleep(between(random, 100, 4000), session);
    }
  }

  /** The denial ends the stream that it shares with the client's other watch. */
  async #watchOutsideGrants({ txn }: Library, signal: Ending): Promise<void> {
    const failure = await failureOf(txn.watch({ progress: true, holdMs: 0, signal }).next());
    if (failure === undefined)
      feedViolated(this.#world, this.name, 6, `${this.name} watches keys outside its grants`);
    else if (!failure.message.includes(DENIED) && failure.reason !== "expired")
      this.#onFailure(failure);
  }

  async #sample({ txn }: Library): Promise<bigint> {
    const askedUs = this.#world.timeUs;
    const ts = await txn.timestamp(TIMEOUT);
    oracleSamples(this.#world).push({ askedUs, ts });
    return ts;
  }

  #newCopy(from: bigint): Copy {
    const range = pick(this.#random, this.#kind.hasGrants ? GRANTED_RANGES : RANGES);
    const world = this.#world;
    const delivery = new CheckedWatch(world, this.name, watchedKeyspace(world), range, from);
    return (this.#copy = { range, delivery });
  }

  #onFailure({ reason, message }: ClientError): void {
    // A flashback refuses the first snapshot, as it does any read.
    if (this.#copy?.delivery.hasSnapshot === false && message.includes("in flashback progress"))
      return;
    if (reason === "expired" || (reason === "gap" && archiveOf(this.#world).gaps.length > 0))
      this.#copy = undefined;
    else if (message.includes("raise bufferBytes")) this.#bufferBytes *= 2;
    else if (reason !== "timeout" && reason !== "cancelled")
      feedViolated(this.#world, this.name, 7, `the watch of ${this.name} fails: ${message}`);
  }
}
