/** The kinds of applications, and their operations by weight. */
import { Backoff } from "../../../engine/client/backoff.ts";
import { REPEATABLE } from "../../../engine/client/cluster.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import { SplitRegionRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { applicationChecker } from "../../checkers/application.ts";
import { countOutcome } from "../../checkers/history.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import type { Client } from "../../kernel/world.ts";
import { pick } from "../../base/random.ts";
import { asyncClient } from "../async-client.ts";
import { judgeFailure } from "../backup/host.ts";
import { PATIENCE } from "../library.ts";
import {
  Application,
  type Operation,
  type Operations,
  sessionKey,
  SESSIONS,
} from "./application.ts";
import { backUp, backUpLog, flashBack, watch } from "./copies.ts";
import { deleteLarge, deleteShared } from "./delete-range.ts";
import { insert, put, read, workUnderLease } from "./expiry.ts";
import { COUNTERS, insertOneRow, insertRows, takeTurns, updateCounters } from "./hot-keys.ts";
import { lockForeignKey, mixWriters } from "./shared-keys.ts";
import type { ClientContext, WorkloadDefinition } from "../definition.ts";

const split: Operation = async ({ cluster, ports }, random) => {
  const key = pick(random, [COUNTERS[1]!, sessionKey(random), SESSIONS.end]);
  const backoff = new Backoff(ports, PATIENCE.timeoutMs, undefined);
  await cluster.send(backoff, key, REPEATABLE, (context) => ({
    method: "SplitRegion",
    request: SplitRegionRequest.make({ context, splitKeys: [key] }),
  }));
};

type ApplicationKind =
  "expiry" | "hot keys" | "hot keys without faults" | "deleteRange" | "shared keys";

const KINDS: Readonly<Record<ApplicationKind, readonly [thinkMs: number, Operations]>> = {
  expiry: [
    200,
    [
      [4, "put", put],
      [5, "read", read],
      [5, "insert", insert],
      [5, "serializable", workUnderLease],
      [2, "watch", watch],
      [1, "backup", backUp],
      [1, "log backup", backUpLog],
      [1, "flashback", flashBack],
      [1, "split", split],
    ],
  ],
  "hot keys": [
    700,
    [
      [5, "update", updateCounters],
      [2, "count and insert", insertRows],
      [2, "insert", insertOneRow],
      [1, "split", split],
    ],
  ],
  "hot keys without faults": [300, [[1, "take turns", takeTurns]]],
  "shared keys": [
    200,
    [
      [3, "lock", lockForeignKey],
      [1, "mixed writers", mixWriters],
    ],
  ],
  deleteRange: [
    1000,
    [
      [7, "shared", deleteShared],
      [1, "large", deleteLarge],
    ],
  ],
};

/** One client for each entry. They share their keys, and need the bank or recorded clients. */
export const APPLICATIONS: WorkloadDefinition<{
  readonly applications?: readonly ApplicationKind[];
}> = {
  count: ({ applications = [] }) => applications.length,
  client: (context) => applicationClient(context, context.workload.applications![context.index]!),
  features: {
    expiry: { enable: { applications: ["expiry"] }, happened: /^expiry: (put|serializable)/ },
    "hot keys": { enable: { applications: ["hot keys", "hot keys"] }, happened: "hot keys" },
    deleteRange: { enable: { applications: ["deleteRange"] }, happened: "deleteRange" },
    "shared keys": { enable: { applications: ["shared keys"] }, happened: "shared keys" },
  },
};

function applicationClient({ world, node, name }: ClientContext, kind: ApplicationKind): Client {
  const check = kind === "hot keys without faults" ? "hot keys" : kind;
  const [thinkMs, operations] = KINDS[kind];
  const weighted = operations.map(([weight, what, run]) => [weight, { what, run }] as const);
  applicationChecker(world);
  return asyncClient(world, node, name, (ports, operate) => {
    const application = new Application(world, name, check, ports);
    const fail = (problem: string): void => application.expect(false, problem);
    return operate(thinkMs * 1000, async (random) => {
      const { what, run } = pickNamed(random, "kind", weighted, (one) => one.what);
      const outcome = await run(application, random).then(
        () => "ok" as const,
        (error: unknown) => {
          if (error instanceof ClientError && error.reason === "misuse") fail(error.message);
          return judgeFailure(error, fail);
        },
      );
      countOutcome(world, name, `${check}: ${what}`, outcome);
    });
  });
}
