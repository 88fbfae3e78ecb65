/** Each edge case has a client, which goes through it once. */
import { countOutcome } from "../../../checkers/history.ts";
import { clientState } from "../../../cluster/client-state.ts";
import type { Client } from "../../../kernel/world.ts";
import { asyncClient } from "../../async-client.ts";
import type { ClientContext } from "../../definition.ts";
import { BUILDS } from "./builds.ts";
import { DAMAGE } from "./damage.ts";
import { DEFINITIONS } from "./definitions.ts";
import { EdgeCase, type Story } from "./edge-case.ts";
import { GUARDS } from "./guards.ts";
import { MIGRATIONS } from "./migrations.ts";
import { RECORDS } from "./records.ts";
import { UNKNOWN_FIELDS } from "./unknown-fields.ts";

export const STORIES: readonly Story[] = [
  ...DEFINITIONS,
  ...RECORDS,
  ...DAMAGE,
  ...UNKNOWN_FIELDS,
  ...MIGRATIONS,
  ...BUILDS,
  ...GUARDS,
];

export function edgeCaseClient(context: ClientContext, story: Story): Client {
  const { world, node, name, thinkUs } = context;
  clientState(world).isTransactional = true;
  return asyncClient(world, node, name, (ports, operate) =>
    operate(thinkUs, async (_, number) => {
      if (number > 0) return;
      const edge = new EdgeCase(context, ports, name);
      await edge.expectOutcome("an edge case", story(edge), /^ok$/);
      countOutcome(world, name, "collections: edge case", "ok");
    }),
  );
}
