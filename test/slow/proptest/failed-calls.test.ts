/** A report names the program's call that a fault has struck, and no work of the library. */
import * as assert from "uvu/assert";
import { codecs, collection, type TxnClient } from "../../../client/index.ts";
import { simulate, SimulationError } from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";

const test = suite("proptest/failed calls");

const SMALL = { stores: 1, members: 1, settings: "usual" } as const;

const labels = collection("labels", {
  key: ["string"],
  value: codecs.json<{ readonly day: number }>(),
  indexes: { byDay: { key: ["integer"], of: ({ day }) => [day] } },
});

const CALLS: readonly ((txn: TxnClient) => Promise<unknown>)[] = [
  async function putLabel(txn) {
    await labels.put(txn, ["a"], { day: 1 });
  },
  async function putInTransaction(txn) {
    await txn.transaction(async (t) => await labels.put(t, ["a"], { day: 1 }));
  },
  async function countLabels(txn) {
    await labels.indexes.byDay.count(txn);
  },
  async function listLabels(txn) {
    for await (const _ of labels.indexes.byDay.scan(txn));
  },
];

for (const call of CALLS) {
  test(`each report of a swallowed error names the line in ${call.name}`, async () => {
    const reports: string[] = [];
    for (let seed = 1; seed <= 30 && reports.length < 2; seed++) {
      await simulate(
        async (sim) => {
          const hasFailed = await sim.process(({ txn }) =>
            call(txn).then(
              () => false,
              () => true,
            ),
          );
          if (hasFailed) throw new Error("something is missing");
        },
        { seed, faults: ["call-failures"], ...SMALL },
      ).catch((error: unknown) => {
        if (!(error instanceof SimulationError)) throw error;
        reports.push(error.message);
      });
    }
    assert.is(reports.length, 2);
    const line = `in ${call.name} \\(\\S+failed-calls\\S+:\\d+\\)`;
    for (const report of reports) {
      assert.match(
        report,
        new RegExp(` fault +process 2.*\\n +(in .*, called from ${line.slice(3)}|${line})`),
        report,
      );
      assert.match(report, /threw|commit .* (has failed|is undetermined)/, report);
      assert.not.match(report, /scan from|KvScan|^ +scan |\\xfe/m, report);
    }
  });
}

test("local dates are in UTC or in the given zone, whatever the machine's is", async () => {
  const before = process.env["TZ"];
  process.env["TZ"] = "Pacific/Auckland";
  const offset = (): Promise<number> => Promise.resolve(new Date(0).getTimezoneOffset());
  try {
    assert.is((await simulate(offset, SMALL)).value, 0);
    assert.is((await simulate(offset, { ...SMALL, timeZone: "Asia/Tokyo" })).value, -540);
    assert.equal([await offset(), process.env["TZ"]], [-720, "Pacific/Auckland"]);
    const refusal = await simulate(offset, { timeZone: "Tokio" }).catch(String);
    assert.match(refusal as string, 'TypeError: timeZone must be a name such as "Europe/Berlin"');
  } finally {
    if (before === undefined) delete process.env["TZ"];
    else process.env["TZ"] = before;
  }
});

test.run();
