/** One connection of a spike, and the calls that it makes. Its transactions never conflict. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { Ending } from "../../../engine/client/calls/signals.ts";
import type { ClientError } from "../../../engine/client/errors.ts";
import type { Ports, Priority } from "../../../engine/client/ports.ts";
import { RawClient } from "../../../engine/client/raw/raw-client.ts";
import type { ReadOptions } from "../../../engine/client/reads/snapshot.ts";
import { overloadOf } from "../../../engine/client/routing/route-errors.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import { below, type Random } from "../../base/random.ts";
import { countOutcome } from "../../checkers/history.ts";
import { RawWriteChecker, REFUSED_CALLS } from "../../checkers/overload/raw-writes.ts";
import { skipped } from "../../checkers/verdict.ts";
import { reached } from "../../cluster/coverage-points.ts";
import { uncancellingClients } from "../../cluster/service/batching.ts";
import { reliableClients } from "../../cluster/service/server.ts";
import { expect, outcomeOf, rawClusterOf, splitAt, withTikv } from "../calls.ts";
import type { ClientContext } from "../definition.ts";
import { failureOf, type Library, libraryOf, TIMEOUT } from "../library.ts";
import { valueBytes } from "../value.ts";

export type Kind =
  | "get"
  | "scan"
  | "raw put"
  | "blind transaction"
  | "reading transaction"
  | "pessimistic transaction";

export interface Deadline {
  readonly by: "option" | "signal";
  readonly ms: number;
}

/** A transaction writes one key under each prefix, and a region may begin at the second. */
const FIRST = "~spike/a/";
const SECOND = "~spike/b/";
const READ = "~spike/read/";
const RAW_KEYS = 4;

export class Caller {
  readonly priority: Priority;
  /** The requests that stores have refused as overloaded. */
  refusals = 0;
  readonly #context: ClientContext;
  readonly #ports: Ports;
  readonly #library: Library;
  readonly #raw: RawClient;
  readonly #rawWrites: RawWriteChecker;
  /** The keys of the transactions that have failed without `undetermined`. */
  readonly #unwritten: string[] = [];
  #calls = 0;

  constructor(context: ClientContext, ports: Ports, priority: Priority) {
    const { world, node, name } = context;
    this.priority = priority;
    this.#context = context;
    this.#rawWrites = new RawWriteChecker(world, name);
    this.#ports = withTikv({ ...ports, priority }, async (address, call, options) => {
      const answering = ports.transport.tikv(address, call, options);
      const isBatched = world.phase === "safety" && reliableClients(world).has(node);
      this.#rawWrites.observe(call, isBatched, answering);
      if (overloadOf(await answering) !== undefined) {
        this.refusals += 1;
        reached(world, "store overloaded");
      }
      return answering;
    });
    this.#library = libraryOf(world, this.#ports);
    this.#raw = new RawClient(rawClusterOf(world, this.#ports));
  }

  hideDeadlines(): void {
    uncancellingClients(this.#context.world).add(this.#context.node);
  }

  async split(): Promise<void> {
    await failureOf(splitAt(this.#library.cluster, SECOND));
  }

  /** Returns its error. */
  async call(kind: Kind, { by, ms }: Deadline, random: Random): Promise<ClientError | undefined> {
    const { world, name } = this.#context;
    const id = `${name}/${this.#calls++}`;
    const signal = new Ending();
    const done = new Ending();
    if (by === "signal")
      void this.#ports.clock.sleep(ms, done).then(() => done.aborted || signal.abort());
    const options = by === "signal" ? { signal } : { timeoutMs: ms };
    const failure = await failureOf(this.#start(kind, id, options, random));
    done.abort();
    const outcome = outcomeOf(failure);
    countOutcome(world, name, `spike: ${kind}`, outcome);
    if (outcome === "refused" && kind.endsWith("transaction"))
      this.#unwritten.push(FIRST + id, SECOND + id);
    return failure;
  }

  /** Checks the effects of the calls so far. All of them must have ended. */
  async checkEffects(): Promise<void> {
    this.#rawWrites.check();
    const keys = this.#unwritten.splice(0);
    if (keys.length === 0) return;
    const reading = this.#library.txn.batchGet(keys, TIMEOUT);
    if ((await failureOf(reading)) !== undefined)
      return skipped(this.#context.world, REFUSED_CALLS, "the keys cannot be read");
    const visible = (await reading).map(({ key }) => keyFromBytes(key));
    const problem = `reads ${visible.join(", ")} of a transaction that has failed`;
    expect(this.#context, REFUSED_CALLS, visible.length === 0, problem);
  }

  #start(kind: Kind, id: string, options: ReadOptions, random: Random): Promise<unknown> {
    const { txn } = this.#library;
    if (kind === "get") return txn.get(READ + id, options);
    if (kind === "scan") return txn.scan({ prefix: READ, ...options }).next();
    if (kind === "raw put") {
      const key = `q/spike/${this.#context.name}/${below(random, RAW_KEYS)}`;
      return this.#raw.put(key, valueBytes(this.#calls, 0), options);
    }
    const body = async (t: Transaction): Promise<void> => {
      if (kind === "reading transaction") await t.get(FIRST + id, options);
      for (const prefix of [FIRST, SECOND]) await t.put(prefix + id, id, options);
    };
    const isTwoPhase = below(random, 4) === 0;
    return txn.transaction(body, {
      ...options,
      pessimistic: kind === "pessimistic transaction",
      asyncCommit: !isTwoPhase,
      onePC: !isTwoPhase,
      priority: this.priority === "normal" && below(random, 16) === 0 ? "high" : undefined,
    });
  }
}
