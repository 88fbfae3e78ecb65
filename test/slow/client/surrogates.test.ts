/** UTF-8 cannot encode half of a surrogate pair, so each call that gets one is refused. */
import * as assert from "uvu/assert";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: surrogates");
const cluster = new SimulatedCluster("surrogates", 1);

type Call = (s: string, txn: TxnClient, raw: RawClient) => Promise<unknown>;

const CALLS: readonly Call[] = [
  (s, txn) => txn.get(s),
  (s, txn) => txn.getWithCommitTs(s),
  (s, txn) => txn.batchGet([s]),
  (s, txn) => txn.put(s, ""),
  (s, txn) => txn.put("t", s),
  (s, txn) => txn.delete(s),
  (s, txn) => txn.deleteRange({ prefix: s }),
  (s, txn) => txn.scan({ start: s }).next(),
  (s, txn) => txn.scan({ after: s }).next(),
  async (s, txn) => (await txn.snapshot()).get(s),
  async (s, txn) => (await txn.snapshot()).batchGet([s]),
  (s, txn) => txn.transaction((t) => t.get(s)),
  (s, txn) => txn.transaction((t) => t.insert(s, "")),
  (s, txn) => txn.transaction((t) => t.put("t", s)),
  (s, txn) => txn.transaction((t) => t.delete(s)),
  (s, txn) => txn.transaction((t) => t.lockKeys([s])),
  (s, txn) => txn.transaction((t) => t.getForUpdate(s), { pessimistic: true }),
  (s, _, raw) => raw.get(s),
  (s, _, raw) => raw.put("r", s),
  (s, _, raw) => raw.batchPut([[`r${s}`, ""]]),
  (s, _, raw) => raw.batchDelete([`r${s}`]),
  (s, _, raw) => raw.deleteRange("r", `r${s}`),
  (s, _, raw) => raw.compareAndSwap("r", s, ""),
  (s, _, raw) => raw.scan({ start: "r", end: `r${s}` }).next(),
];

test("half a pair in a key, a bound or a value is misuse, and a whole pair is not", () =>
  cluster.run(async (txn, ports) => {
    const raw = new RawClient(cluster.rawClusterOf(ports));
    for (const call of CALLS) {
      await call("x\u{1f600}", txn, raw);
      for (const half of ["x\ud83d", "y\ude00"]) {
        const error = await fails(call(half, txn, raw), "misuse");
        assert.match(error.message, "half of a surrogate pair at index", String(call));
      }
    }
  }));

test.run();
