/** A client whose transactions are recorded: one operation after another. */
import { pickNamed } from "../../decisions/choices.ts";
import type { Client } from "../../kernel/world.ts";
import { MEDIAN } from "../../random.ts";
import { asyncClient } from "../async-client.ts";
import { withDirectCalls } from "../direct-calls.ts";
import { boundedCommits, libraryOf, modeOf } from "../library.ts";
import type { WorkloadState } from "./state.ts";
import { runTransactionKind } from "./operations.ts";
import type { Writer } from "./history-recorder.ts";

export function recordedClient(
  node: number,
  name: string,
  workloadState: WorkloadState,
  thinkUs: number,
  directCalls: boolean | undefined,
  kinds: WorkloadState["transactionKinds"] = workloadState.transactionKinds,
): Client {
  const { world } = workloadState;
  return asyncClient(world, node, name, async (given, operate) => {
    const ports = directCalls === true ? withDirectCalls(world, given) : given;
    const { txn } = libraryOf(world, boundedCommits(ports, workloadState.boundMs));
    const writer: Writer = { workloadState, ports, txn, random: MEDIAN, name, count: 0 };
    await operate(thinkUs, (random) => {
      writer.random = random;
      return runTransactionKind(
        writer,
        pickNamed(random, "kind", kinds),
        modeOf(random, workloadState.mix),
      );
    });
  });
}
