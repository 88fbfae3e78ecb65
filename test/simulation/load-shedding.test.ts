/** The option `loadShedding` of `connectRaw` and `connectTxn`. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { connectRaw, connectTxn } from "../../runtime/client/index.ts";
import { runSeed } from "../../sim/run.ts";
import { compileScenario } from "../../simhost/scenarios/compile.ts";
import type { ScenarioDefinition } from "../../simhost/simulation/index.ts";
import { suite } from "../harness.ts";

const test = suite("simulation/load-shedding");

const OPTIONS = [{}, { loadShedding: false }, { loadShedding: true }];

for (const connect of [connectRaw, connectTxn]) {
  test(`${connect.name} accepts the option, and succeeds after a pause of its store`, async () => {
    const results: string[][] = OPTIONS.map(() => []);
    const definition: ScenarioDefinition<unknown> = {
      cluster: { stores: 1, members: 1 },
      duration: "4s",
      faults: [{ type: "pause", target: "store 1", at: "1s", for: "1s" }],
      workload: {
        clients: 1,
        operations: {
          async offer({ sleep }) {
            const clients = OPTIONS.map((options) => connect("127.0.0.1:1", options).client);
            for (let call = 0; call < 100; call++) {
              for (const [i, client] of clients.entries()) {
                const result = client.put(`${i}/${call}`, "v", { timeoutMs: 200 });
                void result.then(() => "done", String).then((text) => results[i]!.push(text));
              }
              await sleep(40);
            }
          },
        },
      },
    };
    const { violation } = await runSeed(compileScenario(definition), "1", drain);
    assert.is(violation, undefined);
    for (const texts of results) assert.is(texts.at(-1), "done");
  });
}

test.run();
