/** How gRPC methods map to the calls and streams of a member. */

/** etcd's `Put` and `Watch` get a prefix, because `MetaStorage` has methods of these names. */
export function methodOfPath(path: string): string {
  if (path === "/etcdserverpb.KV/Put") return "EtcdPut";
  if (path === "/etcdserverpb.Watch/Watch") return "EtcdWatch";
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Whether the method is a `stream` input. All others are a `request` per message. */
export const isWatch = (method: string): boolean =>
  method === "EtcdWatch" ||
  method === "Watch" ||
  method === "WatchGlobalConfig" ||
  method === "WatchKeyspaces";
