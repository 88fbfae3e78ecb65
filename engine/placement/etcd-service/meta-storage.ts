/**
 * PD's `MetaStorage` service and global config calls: other names for the keys of the etcd store.
 */
import type { Key } from "../../base/bytes.ts";
import type { ResponseHeader as EtcdHeader } from "../../protocol/gen/etcdserverpb.ts";
import type { ResponseHeader } from "../../protocol/gen/meta_storagepb.ts";
import { ErrorType, EventType, GlobalConfigItem } from "../../protocol/gen/pdpb.ts";
import { reply } from "../answer.ts";
import {
  deleteOp,
  deleteResult,
  bytesOfText,
  keyOfText,
  leaderHeader,
  prefixSpan,
  putOp,
  putResult,
  rangeOp,
  rangeResult,
  textOfKey,
  txnOf,
} from "./key-call.ts";
import type { KeyCalls } from "./key-call.ts";
import { type EtcdError, invalid } from "../etcd/errors.ts";
import { MAX_REQUEST_BYTES, MAX_TXN_OPERATIONS } from "../etcd/limits.ts";
import type { KeySpan } from "../etcd/store.ts";

const DEFAULT_CONFIG_PATH = "/global/config/";

export const META_STORAGE_CALLS: KeyCalls = {
  Get: {
    txn: (request) => txnOf([rangeOp(request)]),
    reply: (context, response) =>
      reply("Get", { ...rangeResult(response), header: metaHeader(leaderHeader(context)) }),
  },
  Put: {
    txn: (request) => txnOf([putOp(request)]),
    reply: (context, response) =>
      reply("Put", { ...putResult(response), header: metaHeader(leaderHeader(context)) }),
  },
  Delete: {
    txn: (request) => txnOf([deleteOp(request)]),
    reply: (context, response) =>
      reply("Delete", { ...deleteResult(response), header: metaHeader(leaderHeader(context)) }),
  },
  StoreGlobalConfig: {
    txn: ({ configPath, changes }) =>
      checkConfigRequest(configPath, changes.length) ??
      txnOf(
        changes.map(({ name, kind, value, payload }) => {
          const key = configKey(configPath, name);
          if (kind === EventType.DELETE) return deleteOp({ key });
          return putOp({ key, value: value === "" ? payload : bytesOfText(value) });
        }),
      ),
    reply: () => reply("StoreGlobalConfig", { error: undefined }),
  },
  LoadGlobalConfig: {
    txn: ({ configPath, names }) =>
      checkConfigRequest(configPath, names.length) ??
      (names.length === 0
        ? txnOf([rangeOp(configSpan(configPath))])
        : txnOf(names.map((name) => rangeOp({ key: configKey(configPath, name) })))),
    reply(context, response, { names }) {
      const items =
        names.length === 0
          ? rangeResult(response).kvs.map(({ key, value }) => configItem(textOfKey(key), value))
          : names.map((name, i) => configItem(name, rangeResult(response, i).kvs[0]?.value));
      return reply("LoadGlobalConfig", { items, revision: leaderHeader(context).revision });
    },
  },
};

export const metaHeader = ({ clusterId, revision }: EtcdHeader): ResponseHeader => ({
  clusterId,
  error: undefined,
  revision,
});

export const configSpan = (path: string): KeySpan =>
  prefixSpan(keyOfText(path === "" ? DEFAULT_CONFIG_PATH : path));

/** The path is copied into every key, so both are bounded before keys are built. */
function checkConfigRequest(path: string, items: number): EtcdError | undefined {
  if (items > MAX_TXN_OPERATIONS) return invalid("too many operations in txn request");
  return path.length * items > MAX_REQUEST_BYTES ? invalid("request is too large") : undefined;
}

function configKey(path: string, name: string): Key {
  const folder = (path === "" ? DEFAULT_CONFIG_PATH : path).replace(/\/$/, "");
  return keyOfText(name === "" ? folder : `${folder}/${name}`);
}

function configItem(name: string, payload: Uint8Array | undefined): GlobalConfigItem {
  if (payload !== undefined) return GlobalConfigItem.make({ name, payload });
  const error = { type: ErrorType.GLOBAL_CONFIG_NOT_FOUND, message: `key ${name} not found` };
  return GlobalConfigItem.make({ name, error });
}
