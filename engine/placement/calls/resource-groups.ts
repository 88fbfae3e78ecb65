/**
 * The `ResourceManager` service. Settings are keys of the etcd store, where TiDB watches them.
 * Buckets and consumption are the leader's and start anew with the next one.
 */
import type { Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import {
  Compare,
  Compare_CompareResult,
  type TxnRequest,
} from "../../protocol/gen/etcdserverpb.ts";
import type { KeyValue } from "../../protocol/gen/mvccpb.ts";
import { Consumption, GroupMode, ResourceGroup } from "../../protocol/gen/resource_manager.ts";
import type {
  TokenBucketRequest,
  TokenBucketResponse,
  TokenBucketsRequest,
} from "../../protocol/gen/resource_manager.ts";
import { INVALID_ARGUMENT, UNKNOWN } from "../../protocol/status.ts";
import { type Answer, type CallContext, refuse, reply } from "../answer.ts";
import type { EtcdError } from "../etcd/errors.ts";
import { etcdOf } from "../etcd/gc-keys.ts";
import {
  deleteOp,
  deleteResult,
  type KeyCalls,
  keyOfText,
  prefixSpan,
  putOp,
  rangeOp,
  rangeResult,
  txnOf,
} from "../etcd-service/key-call.ts";
import { acquire, UNLIMITED_BURST } from "../token-bucket.ts";

const MAX_NAME_LENGTH = 32;
const MAX_PRIORITY = 16;
const MAX_BUCKET_REQUESTS = 10_000;
const MIN_PERIOD_MS = 1000;
const MAX_PERIOD_MS = 60_000;
const SUCCESS = { body: "Success!" };

/** The default group always exists, but has no stored key until it is modified. */
const DEFAULT_GROUP = ResourceGroup.make({
  name: "default",
  mode: GroupMode.RUMode,
  ruSettings: {
    ru: {
      settings: { fillRate: 0x7fff_ffffn, burstLimit: UNLIMITED_BURST, maxTokens: 0 },
      tokens: 0,
    },
  },
  priority: 8,
});

export const RESOURCE_GROUP_CALLS: KeyCalls = {
  GetResourceGroup: {
    txn: ({ resourceGroupName }) => txnOf([rangeOp({ key: groupKey(resourceGroupName) })]),
    reply(context, response, { resourceGroupName, withRuStats }) {
      const group = groupOf(rangeResult(response).kvs[0], resourceGroupName);
      if (group === undefined) return notFound(resourceGroupName);
      return reply("GetResourceGroup", { group: withRuStats ? withStats(context, group) : group });
    },
  },
  ListResourceGroups: {
    txn: () => txnOf([rangeOp(prefixSpan(groupKey("")))]),
    reply(context, response, { withRuStats }) {
      const found = rangeResult(response).kvs.flatMap((pair) => groupOf(pair) ?? []);
      if (found.every(({ name }) => name !== DEFAULT_GROUP.name)) found.push(DEFAULT_GROUP);
      found.sort((a, b) => (a.name < b.name ? -1 : 1));
      const groups = withRuStats ? found.map((group) => withStats(context, group)) : found;
      return reply("ListResourceGroups", { groups });
    },
  },
  AddResourceGroup: {
    txn: ({ group }) => writeGroup(group, false),
    reply: () => reply("AddResourceGroup", SUCCESS),
  },
  ModifyResourceGroup: {
    txn: ({ group }) => writeGroup(group, group?.name !== DEFAULT_GROUP.name),
    reply: (_, { succeeded }, { group }) =>
      succeeded ? reply("ModifyResourceGroup", SUCCESS) : notFound(group?.name ?? ""),
  },
  DeleteResourceGroup: {
    txn: ({ resourceGroupName: name }) =>
      name === DEFAULT_GROUP.name
        ? invalid("cannot delete reserved group")
        : txnOf([deleteOp({ key: groupKey(name) })]),
    reply(context, response, { resourceGroupName: name }) {
      if (deleteResult(response).deleted === 0) return notFound(name);
      const groupUsage = tree.remove(context.leadership.groupUsage, groupKey(name));
      context.leadership = { ...context.leadership, groupUsage };
      return reply("DeleteResourceGroup", SUCCESS);
    },
  },
};

export function acquireTokenBuckets(context: CallContext, request: TokenBucketsRequest): Answer {
  if (request.requests.length > MAX_BUCKET_REQUESTS) {
    return invalid(`a request may name ${MAX_BUCKET_REQUESTS} resource groups`);
  }
  const periodMs = Math.min(Math.max(request.targetRequestPeriodMs, MIN_PERIOD_MS), MAX_PERIOD_MS);
  // A request may name one large group many times, so each is decoded once.
  const { keys } = etcdOf(context.catalog);
  const names = new Set(request.requests.map(({ resourceGroupName }) => resourceGroupName));
  const groups = new Map(
    [...names].map((name) => [name, groupOf(tree.get(keys, groupKey(name)), name)]),
  );
  const responses = request.requests.flatMap(
    (each) => acquireFor(context, each, groups.get(each.resourceGroupName), periodMs) ?? [],
  );
  return reply("AcquireTokenBuckets", { responses });
}

/** Unknown groups and background jobs get no response, as in PD. */
function acquireFor(
  context: CallContext,
  request: TokenBucketRequest,
  group: ResourceGroup | undefined,
  periodMs: number,
): TokenBucketResponse | undefined {
  const { catalog, leadership, now } = context;
  const { resourceGroupName, keyspaceId, consumptionSinceLastRequest: used } = request;
  const key = groupKey(resourceGroupName);
  const pair = tree.get(etcdOf(catalog).keys, key);
  const settings = group?.ruSettings?.ru?.settings;
  if (settings === undefined) return undefined;
  const usage = tree.get(leadership.groupUsage, key);
  const revision = pair?.modRevision ?? 0;
  const item = request.isBackground ? undefined : request.ruItems?.items[0];
  const { bucket, grant } = acquire(
    usage?.revision === revision ? usage.bucket : undefined,
    settings,
    {
      wanted: units(item?.value),
      periodMs,
      isIdle: units(used?.readUnits) + units(used?.writeUnits) === 0,
    },
    now.monotonicMs,
  );
  const consumed = {
    readUnits: units(usage?.consumed.readUnits) + units(used?.readUnits),
    writeUnits: units(usage?.consumed.writeUnits) + units(used?.writeUnits),
  };
  const groupUsage = tree.set(leadership.groupUsage, key, { revision, bucket, consumed });
  context.leadership = { ...leadership, groupUsage };
  if (request.isBackground) return undefined;
  return { resourceGroupName, granted: item === undefined ? [] : [grant], keyspaceId };
}

function writeGroup(group: ResourceGroup | undefined, mustExist: boolean): TxnRequest | EtcdError {
  if (group === undefined || group.name === "" || group.name.length > MAX_NAME_LENGTH) {
    return invalid(`a resource group needs a name of 1 to ${MAX_NAME_LENGTH} characters`);
  }
  if (group.priority > MAX_PRIORITY) return invalid(`the highest priority is ${MAX_PRIORITY}`);
  if (group.mode !== GroupMode.RUMode || group.ruSettings?.ru?.settings === undefined) {
    return invalid("a resource group needs settings in request units");
  }
  const key = groupKey(group.name);
  const exists = Compare.make({ key, result: Compare_CompareResult.GREATER });
  const put = putOp({ key, value: ResourceGroup.encode(group) });
  return { compare: mustExist ? [exists] : [], success: [put], failure: [] };
}

function groupOf(pair: KeyValue | undefined, name?: string): ResourceGroup | undefined {
  const decoded = pair && ResourceGroup.decode(pair.value);
  if (decoded?.ok === true) return decoded.value;
  return name === DEFAULT_GROUP.name ? DEFAULT_GROUP : undefined;
}

const withStats = ({ leadership }: CallContext, group: ResourceGroup): ResourceGroup => ({
  ...group,
  ruStats: tree.get(leadership.groupUsage, groupKey(group.name))?.consumed ?? Consumption.make(),
});

const groupKey = (name: string): Key => keyOfText(`resource_group/settings/${name}`);

const units = (value = 0): number => (Number.isFinite(value) && value > 0 ? value : 0);

const invalid = (message: string): EtcdError => ({
  type: "refuse",
  code: INVALID_ARGUMENT,
  message,
});

function notFound(name: string): Answer {
  const shown = name.slice(0, 2 * MAX_NAME_LENGTH);
  return refuse(
    UNKNOWN,
    `[PD:resourcemanager:ErrGroupNotExists]the ${shown} resource group does not exist`,
  );
}
