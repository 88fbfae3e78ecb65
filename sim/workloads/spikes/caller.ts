/** One client of a spike at one priority. It makes calls, and checks their effects. */
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { ClientError } from "../../../client/core/errors.ts";
import type { Ports, Priority } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import { overloadOf } from "../../../client/core/routing/route-errors.ts";
import { below, type Random } from "../../base/random.ts";
import { countOutcome } from "../../checkers/history.ts";
import { RawWriteChecker, REFUSED_CALLS } from "../../checkers/overload/raw-writes.ts";
import { skipped } from "../../checkers/verdict.ts";
import { reached } from "../../cluster/coverage-points.ts";
import { clientProtocols, type Protocol, protocolOf } from "../../cluster/service/batching.ts";
import { reliableClients } from "../../cluster/service/server.ts";
import {
  backoffOf,
  expect,
  outcomeOf,
  rawClusterOf,
  sendToEach,
  splitAt,
  withTikv,
} from "../calls.ts";
import type { ClientContext } from "../definition.ts";
import { failureOf, type Library, libraryOf, TIMEOUT } from "../library.ts";
import { CALLS, type Kind, PREFIX, RAW, SECOND } from "./kinds.ts";
import { withProtocol } from "./protocols.ts";

export interface Deadline {
  /** With `none`, the call has the library's default timeout. */
  readonly by: "option" | "signal" | "none";
  readonly ms: number;
}

/** The callers of one client share its connections to the stores. */
export type Connection = Readonly<Record<Priority, Caller>>;

export const callersOf = (connections: readonly Connection[]): Caller[] =>
  connections.flatMap((one) => Object.values(one));

const RAW_KEYS = 4;
/** The manual promises that a call with this text in its error has had no effect. */
const NO_EFFECT = /store \d+ is overloaded/;

export class Caller {
  readonly priority: Priority;
  /** The requests that stores have refused as overloaded. */
  refusals = 0;
  readonly #context: ClientContext;
  readonly #ports: Ports;
  readonly #library: Library;
  readonly #rawCluster: Cluster;
  readonly #raw: RawClient;
  readonly #rawWrites: RawWriteChecker;
  /** The keys of the transactions that have failed without `undetermined`. */
  readonly #unwritten: string[] = [];
  /** The keys of the raw calls that have failed as overloaded. */
  readonly #rawUnwritten: string[] = [];
  #calls = 0;

  constructor(context: ClientContext, given: Ports, priority: Priority) {
    const { world, node, name } = context;
    const ports = withProtocol(context, given);
    this.priority = priority;
    this.#context = context;
    this.#rawWrites = new RawWriteChecker(world, name);
    const observed = withTikv(ports, async (address, call, options) => {
      const answering = ports.transport.tikv(address, call, options);
      // TiKV's clients keep no order among concurrent calls.
      const isOrdered =
        world.phase === "safety" &&
        reliableClients(world).has(node) &&
        !protocolOf(world, node).startsWith("client-");
      this.#rawWrites.observe(call, isOrdered, answering);
      if (overloadOf(await answering) !== undefined) {
        this.refusals += 1;
        reached(world, "store overloaded");
      }
      return answering;
    });
    this.#ports = { ...observed, priority };
    this.#library = libraryOf(world, this.#ports);
    this.#rawCluster = rawClusterOf(world, this.#ports);
    this.#raw = new RawClient(this.#rawCluster);
  }

  use(protocol: Protocol): void {
    clientProtocols(this.#context.world).set(this.#context.node, protocol);
  }

  async split(): Promise<void> {
    await failureOf(splitAt(this.#library.cluster, SECOND));
  }

  /** Returns its error. */
  async call(kind: Kind, { by, ms }: Deadline, random: Random): Promise<ClientError | undefined> {
    const { world, name } = this.#context;
    const number = ++this.#calls;
    const signal = new Ending();
    const done = new Ending();
    if (by === "signal")
      void this.#ports.clock.sleep(ms, done).then(() => done.aborted || signal.abort());
    const isTwoPhase = below(random, 4) === 0;
    const isUrgent = this.priority === "normal" && below(random, 16) === 0;
    const written: string[] = [];
    const rawWritten: string[] = [];
    const calling = CALLS[kind]({
      ...this.#library,
      raw: this.#raw,
      rawCluster: this.#rawCluster,
      id: `${name}/${this.priority}/${number}`,
      number,
      rawKey: `${RAW}${name}/${this.priority}/key${below(random, RAW_KEYS)}`,
      options: { option: { timeoutMs: ms }, signal: { signal }, none: {} }[by],
      mode: {
        asyncCommit: !isTwoPhase,
        onePC: !isTwoPhase,
        priority: isUrgent ? "high" : undefined,
      },
      written,
      rawWritten,
    });
    const failure = await failureOf(calling);
    done.abort();
    const outcome = outcomeOf(failure);
    countOutcome(world, name, `spike: ${kind}`, outcome);
    if (outcome === "refused") this.#unwritten.push(...written);
    if (NO_EFFECT.test(failure?.message ?? "")) this.#rawUnwritten.push(...rawWritten);
    return failure;
  }

  /** Returns the locked keys of all callers. */
  async lockedKeys(): Promise<Key[]> {
    const { cluster, txn } = this.#library;
    const maxVersion = await txn.timestamp(TIMEOUT);
    const range = { start: Key(PREFIX), end: Key(`${PREFIX}~`) };
    const pages = sendToEach(cluster, backoffOf(cluster), range, "KvScanLock", (subrange) => ({
      ...subrange,
      maxVersion,
    }));
    const keys: Key[] = [];
    for await (const { locks } of pages) keys.push(...locks.map(({ key }) => key));
    return keys;
  }

  /** Checks the effects of the calls so far. All of them must have ended. */
  async checkEffects(): Promise<void> {
    this.#rawWrites.check();
    const { txn } = this.#library;
    await this.#expectAbsent(txn, this.#unwritten, "a transaction that has failed");
    await this.#expectAbsent(this.#raw, this.#rawUnwritten, "a call that has failed as overloaded");
  }

  async #expectAbsent(
    client: Library["txn"] | RawClient,
    keys: string[],
    writer: string,
  ): Promise<void> {
    if (keys.length === 0) return;
    const reading = client.batchGet(keys.splice(0), TIMEOUT);
    if ((await failureOf(reading)) !== undefined)
      return skipped(this.#context.world, REFUSED_CALLS, "the keys cannot be read");
    const visible = (await reading).slice(0, 4).map(({ key }) => keyFromBytes(key));
    const problem = `reads ${visible.join(", ")} of ${writer}`;
    expect(this.#context, REFUSED_CALLS, visible.length === 0, problem);
  }
}
