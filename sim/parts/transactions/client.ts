/** A client of the library that stalls, dies, or loses, delays or repeats one call in `rarity`. */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import type { Transport } from "../../../client/core/ports.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import {
  GetResponse,
  KeyError,
  Assertion,
  LockInfo,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { overloadReason } from "../../../engine/protocol/overload.ts";
import { epochNotMatch, regionErrorReply, serverIsBusy } from "../../../engine/region/errors.ts";
import { below } from "../../base/random.ts";
import { narrate } from "../../base/trace/trace.ts";
import { exemptHeartbeats, noteDropped } from "../../checkers/heartbeats.ts";
import { answerOf } from "../../kernel/endpoints.ts";
import { storeAt } from "../../workloads/async-client.ts";
import { boundedCommits, boundOf, libraryOf } from "../../workloads/library.ts";
import { unloggedFaults } from "../../checkers/client/ended-transactions.ts";
import type { Story } from "./story.ts";

const FAULTS = ["stall", "stall", "stall", "die", "late", "repeat", "lose"] as const;

export class FaultyClient {
  readonly txn: TxnClient;
  readonly closed: Ending = new Ending();
  readonly #story: Story;
  /** The primary keys of the transactions whose status it has asked for. */
  readonly #asked = new Map<bigint, Key>();
  #hasFaults = true;
  /** The lock that the next get meets, and the transactions that the last get took as committed. */
  #locked: LockInfo | undefined;
  #committed: readonly bigint[] = [];

  /** Adds to `late` the calls that may outlive their transaction. */
  constructor(story: Story, ttlMs: number, rarity: number, late: Promise<unknown>[]) {
    const { world, random } = (this.#story = story);
    const [ports, client] = story.cluster.connect(`client ${story.id}/${below(random, 1000)}`);
    const lost = answerOf<never>({ type: "lost" });
    const tikv: Transport["tikv"] = async (address, call, options) => {
      const { method, request } = call;
      if (rarity > 1000) story.report(lockTtlProblem(call, story.cluster.stores.pd.lastTs, ttlMs));
      if (method === "KvCheckTxnStatus") this.#asked.set(request.lockTs, request.primaryKey);
      if (method === "KvGet") this.#committed = request.context?.committedLocks ?? [];
      if (method === "KvGet" && this.#locked !== undefined) {
        const response = GetResponse.make({ error: KeyError.make({ locked: this.#locked }) });
        this.#locked = undefined;
        return { ok: true, reply: { method, response } };
      }
      if (story.emphasis === "overload" && method === "KvPrewrite" && story.oneIn(3)) {
        const error = story.oneOf([serverIsBusy(overloadReason(1), 5), epochNotMatch([])]);
        return { ok: true, reply: regionErrorReply(method, error) };
      }
      const fault = this.#hasFaults && story.oneIn(rarity) && story.oneOf(FAULTS);
      const delayMs = below(random, story.oneOf([10, 4 * ttlMs]));
      const text = `${client.name}: ${fault} ${method} (${delayMs} ms)`;
      if (fault) narrate(world.trace, world.timeUs, "fault", text);
      if (fault) unloggedFaults(world).count += 1;
      if (fault === "die") this.closed.abort();
      if (fault === "stall") {
        world.pausedClients.set(client, world.timeUs + 1000 * delayMs);
        exemptHeartbeats(world, client, world.timeUs + 1000 * delayMs);
        await ports.clock.sleep(0, undefined);
      }
      const deliver = (): Promise<unknown> => story.connection.call(storeAt(world, address)!, call);
      if (fault === "late" || fault === "repeat") late.push(story.sleep(delayMs).then(deliver));
      if (this.closed.aborted || fault === "late") return lost;
      const answering = ports.transport.tikv(address, call, options);
      late.push(answering);
      if (fault !== "lose") return answering;
      await answering;
      noteDropped(world, call);
      return lost;
    };
    const own = { ...ports, closed: this.closed, transport: { ...ports.transport, tikv } };
    this.txn = libraryOf(world, boundedCommits(own, boundOf(random))).txn;
  }

  /**
   * Shows it another lock of each transaction that it has asked about. The checker of the commit
   * protocol then sees whether it has cached a status that was not final.
   */
  async meetAgain(committed: readonly bigint[]): Promise<void> {
    this.#hasFaults = false;
    for (const [lockVersion, key] of this.closed.aborted ? [] : this.#asked) {
      const snapshot = await this.txn.snapshot();
      this.#locked = LockInfo.make({ key, primaryLock: key, lockVersion });
      await snapshot.get(keyToBytes(key));
      const isWrong = committed.includes(lockVersion) && !this.#committed.includes(lockVersion);
      this.#story.report(isWrong ? `a client reads past the commit of ${lockVersion}` : undefined);
    }
  }
}

/** Why the lock that a call asks for would expire too soon after `nowTs`, if it would. */
export function lockTtlProblem(
  { method, request }: TikvCall,
  nowTs: Timestamp,
  ttlMs: number,
): string | undefined {
  if (method !== "KvPrewrite" && method !== "KvPessimisticLock") return undefined;
  // A request for a key that must both exist and not exist only waits in the store's queue.
  const mustExist = method === "KvPessimisticLock" && request.lockOnlyIfExists;
  if (mustExist && request.mutations.every(({ assertion }) => assertion === Assertion.NotExist))
    return undefined;
  const leftMs = physicalOf(Timestamp(request.startVersion)) + request.lockTtl - physicalOf(nowTs);
  return leftMs > ttlMs / 2 ? undefined : `a client asks for a lock that lives ${leftMs} ms`;
}
