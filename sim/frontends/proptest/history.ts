/**
 * Judges a user's own service, where it holds one value under each key, as a cache or a
 * configuration does: does an order of all operations, in which each happens at once between its
 * beginning and its end, explain every answer? (`checkers/linearizability.ts`)
 */
import { Key } from "../../../engine/base/bytes.ts";
import { checkKey } from "../../checkers/linearizability.ts";
import type { World } from "../../kernel/world.ts";
import { seconds } from "../../base/trace/trace.ts";
import { emptyHistory, invoke, type Record } from "../../checkers/history.ts";
import type { Held, History } from "./first-process.ts";

export function historyOf<V extends Held>(world: World): History<V> {
  const history = emptyHistory();
  /** By number; 0 is none. */
  const values: (V | undefined)[] = [undefined];
  let order = 0;

  const numberOf = (value: V | undefined): number => {
    const known = values.indexOf(value);
    return known >= 0 ? known : values.push(value) - 1;
  };

  /** `note` is told the answer, and what was done. */
  const run = async <T>(
    key: string,
    operation: Pick<Record, "client" | "type"> & Partial<Pick<Record, "value" | "expected">>,
    act: () => Promise<T>,
    note: (record: Record, answer: T) => void,
  ): Promise<T> => {
    const place = { start: (order += 1), startUs: world.timeUs };
    const record = invoke(history, key as Key, { ...operation, ...place });
    const answer = await act();
    record.end = order += 1;
    record.endUs = world.timeUs;
    note(record, answer);
    return answer;
  };

  return {
    read: (client, key, act) =>
      run(key, { client, type: "read" }, act, (record, seen) => {
        record.seen = numberOf(seen);
      }),
    write: (client, key, value, act) =>
      run(key, { client, type: "write", value: numberOf(value) }, act, () => undefined),
    swap: (client, key, expected, value, act) => {
      const change = { expected: numberOf(expected), value: numberOf(value) };
      return run(key, { client, type: "swap", ...change }, act, (record, swapped) => {
        record.swapped = swapped;
        // Nobody has told what was there instead.
        record.refused = !swapped;
      });
    },
    check() {
      for (const [key, records] of history.keys) {
        const verdict = checkKey(records.filter(({ refused }) => !refused));
        if (verdict.type === "linearizable") continue;
        if (verdict.type === "undecided") {
          throw new Error(`the history of ${key} is too long to be decided`);
        }
        const lines = verdict.core.map((one) => `\n  ${describe(one as Record, values)}`);
        throw new Error(`no order of these operations on ${key} explains them:${lines.join("")}`);
      }
    },
  };
}

function describe(one: Record, values: readonly unknown[]): string {
  const end = one.endUs === Infinity ? "and never got an answer" : `until ${seconds(one.endUs)}`;
  const text = (number: number): string => (number === 0 ? "nothing" : String(values[number]));
  const what = {
    read: `reads ${text(one.seen)}`,
    write: `writes ${text(one.value)}`,
    swap: `swaps ${text(one.expected)} for ${text(one.value)}`,
  };
  return `${one.client} ${what[one.type]}, from ${seconds(one.startUs)} ${end}`;
}
