import * as assert from "uvu/assert";
import { randomOf } from "../../../sim/base/random.ts";
import { COLUMNS } from "../../../sim/workloads/typed-table/domains.ts";
import { evaluate } from "../../../sim/workloads/typed-table/evaluation.ts";
import { project } from "../../../sim/workloads/typed-table/executors.ts";
import { drawCall } from "../../../sim/workloads/typed-table/expressions.ts";
import { TypedTable } from "../../../sim/workloads/typed-table/schema.ts";
import { SIGNATURES } from "../../../sim/workloads/typed-table/signatures.ts";
import { DAGRequest } from "../../../engine/protocol/gen/tipb.ts";
import { suite } from "../../harness.ts";

const test = suite("coprocessor: simulated calls");

test("the simulator's arguments give every signature a result that is not NULL", () => {
  const random = randomOf("signatures");
  const rows = [1, 2, 3].flatMap(() => [...new TypedTable(random).contents.values()]);
  const types = COLUMNS.map(({ type }) => type);
  const without = SIGNATURES.filter((signature) => {
    for (let attempt = 0; attempt < 500; attempt++) {
      const plan = project([drawCall(random, signature)]);
      const result = evaluate(DAGRequest.make(), types, [rows[attempt % rows.length]!], plan);
      if (result !== undefined && result.rows[0] !== "00") return false;
    }
    return true;
  });
  assert.equal(
    without.map(({ name }) => name),
    [],
  );
  assert.ok(SIGNATURES.length > 350, `${SIGNATURES.length} signatures`);
});

test.run();
