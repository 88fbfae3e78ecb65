/** The calls of recorded transactions. The specification (`specification/`) judges each of them. */
import { chance, pick, type Random } from "../../base/random.ts";
import { countOutcome } from "../../checkers/history.ts";
import { type Caller, ignore, reasonOf } from "../../specification/caller.ts";
import { begin, commit } from "../../specification/client-calls.ts";
import { get } from "../../specification/reads.ts";
import {
  committedAt,
  ended,
  getForUpdate,
  lockKeys,
  type Open,
  write,
} from "../../specification/transactions.ts";
import { expectTimelyRollback } from "../../specification/waits.ts";
import { failureOf, type Mode, PATIENCE } from "../library.ts";
import type { SharedKeys } from "./pools.ts";

/** Longer values are stored outside the write record. */
const LONG_VALUE = 300;
/** Some lock waits are shorter than a message delay. */
const SHORT_WAITS_MS: readonly number[] = [1, 1, 2, 20];

/** One operation of a client. */
export class Writer {
  readonly shared: SharedKeys;
  readonly caller: Caller;
  readonly random: Random;
  readonly kind: string;

  constructor(shared: SharedKeys, caller: Caller, random: Random, kind: string) {
    this.shared = shared;
    this.caller = caller;
    this.random = random;
    this.kind = kind;
  }

  /** Runs `body` in one attempt. */
  async transaction({ how, options }: Mode, body: (open: Open) => Promise<unknown>): Promise<void> {
    const { caller } = this;
    const open = await begin(caller, { ...options, ...PATIENCE }).catch(ignore);
    if (open === undefined) return this.count("refused");
    const { attempt, reader } = open;
    const committing = (): Promise<void> =>
      commit(caller, open, PATIENCE).then((ts) => committedAt(caller, attempt, ts));
    const hasFailed = (await failureOf(body(open))) !== undefined;
    ended(caller, attempt, hasFailed ? "its body has failed" : await failureOf(committing()));
    this.shared.instants.push(attempt.commitTs ?? reader.startTs);
    const outcome = ({ committed: "ok", failed: "refused", unknown: "unknown" } as const)[
      attempt.outcome
    ];
    this.count(outcome);
    this.count(outcome, how);
    await reader.rollback();
    expectTimelyRollback(caller, open.name, attempt.span.endMs);
  }

  count(outcome: "ok" | "refused" | "unknown", kind: string = this.kind): void {
    countOutcome(this.shared.world, this.caller.name, kind, outcome);
  }

  sleep(ms: number): Promise<void> {
    return this.caller.host.sleep(ms, undefined);
  }

  async read(open: Open, key: string, locks: boolean): Promise<string | undefined> {
    if (locks && open.attempt.options.pessimistic === true)
      return getForUpdate(this.caller, open, key, PATIENCE);
    if (locks) await lockKeys(this.caller, open, [key], PATIENCE);
    return get(this.caller, open, key, PATIENCE);
  }

  /**
   * In a pessimistic transaction that holds a lock: tries another with a short timeout, and goes on
   * without it. The request may arrive after the transaction has ended.
   */
  async tryLock(open: Open): Promise<void> {
    const [{ random, shared }, { options, writes, conditions }] = [this, open.attempt];
    if (options.pessimistic !== true || writes.size + conditions.size === 0) return;
    const key = pick(random, [shared.lists, shared.registers]).draw(random);
    const timeoutMs = pick(random, SHORT_WAITS_MS);
    await getForUpdate(this.caller, open, key, { timeoutMs }).catch((error: unknown) => {
      if (reasonOf(error) !== "timeout") throw error;
    });
  }

  /** Writes a new number after the text `before`. */
  write(
    open: Open,
    key: string,
    method: "put" | "insert" | "delete" = "put",
    before = "",
  ): Promise<void> {
    const { shared, random } = this;
    shared.written.add(key);
    const number = shared.nextValue++;
    const padding = method !== "delete" && chance(random, 200_000) ? LONG_VALUE : 0;
    const text = `${before}${number}|${"-".repeat(padding)}`;
    return write(this.caller, open, method, { key, text, options: PATIENCE });
  }

  async append(open: Open, key: string): Promise<void> {
    // Kept schedules count on this draw.
    chance(this.random, 400_000);
    const list = await this.read(open, key, open.attempt.options.pessimistic === true);
    await this.write(open, key, "put", list?.replace(/\|.*/, " "));
  }
}
