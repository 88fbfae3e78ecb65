/** Translates the watches of `MetaStorage` and global config to and from etcd's. */
import { EMPTY_BYTES, EMPTY_KEY } from "../../base/bytes.ts";
import { WatchCreateRequest, WatchResponse } from "../../protocol/gen/etcdserverpb.ts";
import type { ResponseHeader, WatchRequest } from "../../protocol/gen/etcdserverpb.ts";
import { ErrorType as MetaErrorType } from "../../protocol/gen/meta_storagepb.ts";
import { type Event, Event_EventType } from "../../protocol/gen/mvccpb.ts";
import { ErrorType, GlobalConfigItem } from "../../protocol/gen/pdpb.ts";
import type { WatchCall, WatchReply } from "../types.ts";
import { textOfKey } from "./key-call.ts";
import { configSpan, metaHeader } from "./meta-storage.ts";
import type { Notification } from "../etcd/watch.ts";

type KeyWatchCall = Exclude<WatchCall, { readonly method: "WatchKeyspaces" }>;

export function watchRequestOf({ method, request }: KeyWatchCall): WatchRequest {
  if (method === "EtcdWatch") return request;
  const fields =
    method === "Watch"
      ? request
      : { ...configSpan(request.configPath), startRevision: request.revision, prevKv: true };
  return { requestUnion: { case: "createRequest", value: WatchCreateRequest.make(fields) } };
}

export function watchReplyOf(
  method: KeyWatchCall["method"],
  member: ResponseHeader,
  notification: Notification,
): WatchReply {
  const { revision } = notification;
  const header = { ...member, revision };
  const response = WatchResponse.make({ ...notification, header });
  if (method === "EtcdWatch") return { method, response };
  const { events, compactRevision, canceled } = response;
  const message = `required watch revision is smaller than the compact revision ${compactRevision}`;
  if (method === "Watch") {
    const error = canceled ? { type: MetaErrorType.DATA_COMPACTED, message } : undefined;
    return {
      method,
      response: { header: { ...metaHeader(header), error }, compactRevision, events },
    };
  }
  const error = canceled ? { type: ErrorType.DATA_COMPACTED, message } : undefined;
  const changes = events.map(configChange);
  return {
    method,
    response: { header: { clusterId: header.clusterId, error }, changes, revision },
  };
}

const configChange = ({ type, kv, prevKv }: Event): GlobalConfigItem =>
  GlobalConfigItem.make({
    name: textOfKey(kv?.key ?? EMPTY_KEY),
    kind: type,
    payload: (type === Event_EventType.PUT ? kv : prevKv)?.value ?? EMPTY_BYTES,
  });
