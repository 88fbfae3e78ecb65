/** Concurrent serializable transactions that each read some keys and then write others. */
import { anyKey, COMMIT, confined, KEYS, oneIn, PAGING, RANGE } from "./arguments.ts";
import { anyOf, generator, type Generator, ignore, type Step } from "./caller.ts";
import { array, constantFrom, record } from "./fast-check.ts";
import { READS, scan, type View } from "./reads.ts";
import { type Open, transaction, write } from "./transactions.ts";

/** Validation must cover exactly the part of its range that it has returned. */
const partialScan: Generator<View> = generator(
  6,
  {
    range: record({ start: RANGE.start, reverse: PAGING.reverse, limit: oneIn(2, 1, 2) }),
    most: constantFrom(1, 2, KEYS.length),
  },
  (caller, { range, most }, view) => scan(caller, view, confined(range), most),
);

const anyTransaction = record({
  options: record({ ...COMMIT, attempts: constantFrom(1, 2) }),
  reads: array(anyOf({ ...READS, partialScan }), { minLength: 1, maxLength: 2 }),
  ms: constantFrom(0, 0, 5, 30),
  method: constantFrom("put", "put", "put", "delete"),
  key: anyKey,
});

export const WRITE_SKEW: Generator = generator(
  3,
  { transactions: array(anyTransaction, { minLength: 2, maxLength: 3 }) },
  (caller, { transactions }) => {
    const running = transactions.map(({ options, reads, ms, method, key }) => {
      const body: Step<Open>[] = [
        ...reads,
        () => caller.host.sleep(ms, undefined),
        (_, open) => write(caller, open, method, { key }),
      ];
      return transaction(caller, "transactionWithCommitTs", options, body).catch(ignore);
    });
    return Promise.all(running);
  },
);
