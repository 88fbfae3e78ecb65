/** The life of a resource group, and the token requests of TiDB servers. */
import {
  GroupMode,
  ResourceGroup,
  TokenBucketRequest,
} from "../../../../engine/protocol/gen/resource_manager.ts";
import { UNKNOWN } from "../../../../engine/protocol/status.ts";
import { BAD_ARGUMENT } from "../../../checkers/protocol/pd/gc-model.ts";
import { between } from "../../../base/random.ts";
import type { PdRound } from "../pd-round.ts";
import { bytesOf } from "../round.ts";
import { pdTerm } from "./topology.ts";

const FILL_RATE = 1000;

export async function resourceGroupRound(round: PdRound): Promise<void> {
  const name = `group${round.id}`;
  const named = { resourceGroupName: name };
  const groupOf = (burstLimit: bigint): ResourceGroup =>
    ResourceGroup.make({
      name,
      mode: GroupMode.RUMode,
      priority: between(round.random, 1, 16),
      ruSettings: {
        ru: { tokens: 1, settings: { fillRate: BigInt(FILL_RATE), burstLimit, maxTokens: 1 } },
      },
      runawaySettings: bytesOf("runaway"),
      backgroundSettings: bytesOf("background"),
    });
  const [success, missing] = [
    { body: "Success!" },
    { code: UNKNOWN, message: /ErrGroupNotExists/ },
  ];
  const group = groupOf(round.oneOf([-1n, 0n, BigInt(FILL_RATE)]));
  await round.expectAnswer("ModifyResourceGroup", { group }, missing);
  await round.expectAnswer("AddResourceGroup", { group: { ...group, priority: 17 } }, BAD_ARGUMENT);
  await round.expectAnswer("AddResourceGroup", { group: groupOf(5n) }, success);
  await round.expectAnswer("ModifyResourceGroup", { group }, success);
  await round.expectAnswer("GetResourceGroup", named, { group });
  const { groups } = await round.ask("ListResourceGroups", { withRuStats: true });
  round.expectIfNoLoss(
    "ListResourceGroups",
    [groups[0]?.name, groups.at(-1)],
    ["default", { ...group, ruStats: {} }],
  );
  await acquireTokens(round, group);
  await round.expectAnswer("DeleteResourceGroup", named, success);
  await round.expectAnswer("GetResourceGroup", named, missing);
  await round.expectAnswer("DeleteResourceGroup", { resourceGroupName: "default" }, BAD_ARGUMENT);
}

/** A limited group gets no more than its rate refills by the time the grants have trickled in. */
async function acquireTokens(round: PdRound, group: ResourceGroup): Promise<void> {
  const [term, beganMs] = [pdTerm(round), round.nowMs];
  const isUnlimited = group.ruSettings?.ru?.settings?.burstLimit === -1n;
  const count = 6;
  let total = 0;
  for (let i = 0; i < count; i++) {
    const value = round.oneOf([10, 900, 5000]);
    const request = TokenBucketRequest.make({
      resourceGroupName: group.name,
      ruItems: { items: [{ value }] },
      consumptionSinceLastRequest: { readUnits: 1, writeUnits: 2 },
      keyspaceId: bytesOf("\x08\x01"),
    });
    const requests = [
      request,
      { ...request, isBackground: true },
      { ...request, resourceGroupName: "unknown" },
    ];
    const { responses } = await round.ask("AcquireTokenBuckets", {
      requests,
      targetRequestPeriodMs: 2000,
    });
    // Buckets and consumption start anew with each leader.
    if (pdTerm(round) !== term) return;
    const grant = responses[0]?.granted[0];
    const tokens = grant?.bucket?.tokens ?? 0;
    total += tokens;
    const refilled =
      FILL_RATE * (1.01 + (round.nowMs - beganMs + (grant?.trickleTimeMs ?? 0)) / 1000);
    const isRight = isUnlimited
      ? tokens === value
      : tokens > 0 && tokens <= value && total <= refilled;
    round.expectIfNoLoss({ value, total, responses }, [responses.length, isRight], [1, true]);
  }
  const response = await round.ask("GetResourceGroup", {
    resourceGroupName: group.name,
    withRuStats: true,
  });
  const ruStats = { readUnits: 2 * count, writeUnits: 4 * count };
  if (pdTerm(round) === term)
    round.expectIfNoLoss("the consumption", response, { group: { ...group, ruStats } });
}
