/** Plays the steps of a case on one system, and writes down the replies. */
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../runtime/eventually.ts";
import type { Connection } from "./connection.ts";
import { Feed } from "./feed.ts";
import { isCallOf, mayHaveCommitted, sharesLock, transactionOf } from "./history.ts";
import { callPlacement, fetchRoute, runPdCtl, withIds } from "./placement-calls.ts";
import {
  type Case,
  type Exchange,
  type JsonObject,
  type Setting,
  show,
  type Step,
  store,
  type Transcript,
} from "./steps.ts";
import { StoreCalls } from "./store-calls.ts";
import { Symbols } from "./symbols.ts";

export interface Target {
  readonly connection: Connection;
  /** The bounds of its regions are raw keys, which are not encoded. */
  readonly hasRawBounds: boolean;
  /** The path of `pd-ctl`. */
  readonly pdCtl?: string | undefined;
}

/** `number` must differ from that of every other case on this target. */
export async function play(
  target: Target,
  { script, ...setting }: Case,
  number: number,
): Promise<Transcript> {
  const player = new Player(target, setting, number);
  const exchanges: Exchange[] = [];
  for (let next = script.next(); !next.done; next = script.next(exchanges.at(-1)!.reply)) {
    const step = next.value;
    try {
      exchanges.push({ step, reply: await player.perform(step) });
      target.connection.system.assertRunning();
    } catch (cause) {
      const earlier = exchanges.slice(-5).map((exchange) => `\n  ${show(exchange).slice(0, 400)}`);
      const { name } = target.connection.system;
      throw new Error(`${name} has failed at ${show(step)}, after:${earlier.join("")}`, { cause });
    }
  }
  await player.cleanUp(exchanges);
  return { ...setting, number, exchanges };
}

/** Sends the steps of a transcript again, whatever their replies are. */
export const replay = (
  target: Target,
  { exchanges, number, ...setting }: Transcript,
): Promise<Transcript> =>
  play(target, { ...setting, script: exchanges.map(({ step }) => step).values() }, number);

class Player {
  readonly #target: Target;
  readonly #isGenerated: boolean;
  readonly #symbols: Symbols;
  readonly #calls: StoreCalls;
  readonly #background: Promise<JsonObject>[] = [];
  #feed: Feed | undefined;

  constructor(target: Target, setting: Setting, number: number) {
    const { connection, hasRawBounds } = target;
    this.#target = target;
    this.#isGenerated = setting.isGenerated;
    this.#symbols = new Symbols(setting, number, () => connection.now());
    this.#calls = new StoreCalls(connection, setting, this.#symbols, hasRawBounds);
  }

  async perform(step: Step): Promise<JsonObject> {
    const { connection, pdCtl } = this.#target;
    await this.#symbols.drawFor(step);
    switch (step.kind) {
      case "store":
        if (!step.isBackground) return this.#calls.send(step);
        this.#background.push(this.#calls.send(step));
        return {};
      case "join":
        return this.#background.shift()!;
      case "batch":
        return this.#calls.sendBatch(step.calls);
      case "subscribe":
        this.#feed?.close();
        this.#feed = new Feed(connection, this.#symbols, await this.#calls.routeOf(), step.request);
        return this.#feed.firstRows();
      case "events":
        return this.#feed!.nextRows(step.untilKey, step.untilResolved);
      case "pd":
        return callPlacement(connection, this.#symbols, await this.#withIds(step));
      case "http":
        return fetchRoute(connection.system.pd, await this.#withIds(step));
      case "pd-ctl":
        return runPdCtl(pdCtl!, connection.system.pd, await this.#withIds(step));
      case "border": {
        const bound = this.#calls.boundOf(step.key);
        const isKnown = async (): Promise<boolean> =>
          (await connection.routeOf(bound)).region.startKey === bound;
        await eventually(`a region that starts at ${step.key}`, isKnown);
        return {};
      }
      case "pause":
        return sleep(step.ms, {});
    }
  }

  /**
   * After a generated case: opens a region that a flashback has closed, and rolls back what is
   * open.
   */
  async cleanUp(exchanges: readonly Exchange[]): Promise<void> {
    this.#feed?.close();
    if (!this.#isGenerated) return;
    const steps = exchanges.flatMap(({ step }) => (step.kind === "store" ? [step] : []));
    const flashback = steps.findLast(({ method }) => method.includes("Flashback"));
    if (flashback?.method === "KvPrepareFlashbackToVersion") {
      const commitTs = String(await this.#target.connection.now());
      await this.#calls.send(store("KvFlashbackToVersion", { ...flashback.request, commitTs }));
    }
    const lockers = steps.filter((step) =>
      isCallOf(step, "KvPrewrite", "KvPessimisticLock", "KvFlush"),
    );
    const txnInfos = [...new Set(lockers.map(transactionOf))]
      .filter((txn) => !mayHaveCommitted(exchanges, txn))
      .map((txn) => ({ txn: txn as string }));
    // One call that rolls back two holders of a shared lock ends TiKV's process.
    const groups = lockers.some(sharesLock) ? txnInfos.map((one) => [one]) : [txnInfos];
    for (const group of groups)
      if (group.length > 0) await this.#calls.send(store("KvResolveLock", { txnInfos: group }));
  }

  async #withIds<S>(step: S): Promise<S> {
    const { region } = await this.#calls.routeOf();
    return withIds(step, { STORE: this.#target.connection.storeId, REGION: region.id });
  }
}
