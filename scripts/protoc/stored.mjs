/**
 * The messages that rutile/embedded encodes, because the engine stores them. It passes all others as
 * objects, and does not load their codecs. The test `embedded/bundle` checks this list.
 */
export const STORED = [
  "accesspb.AccessChange",
  "accesspb.AccessPolicy",
  "etcdserverpb.TxnRequest",
  "keyspacepb.KeyspaceMeta",
  "kvrpcpb.LockInfo",
  "metapb.Region",
  "metapb.Store",
  "mvccpb.Event",
  "mvccpb.KeyValue",
  "recoverypb.AffectedRange",
  "recoverypb.CatalogFloor",
  "recoverypb.RebuiltCatalog",
  "recoverypb.RecoveryRun",
  "resource_manager.ResourceGroup",
];

/** The ids of the stored messages and of those nested in them. */
export function storedMessages(files) {
  const messages = new Map(files.flatMap((file) => file.messages.map((m) => [m.id, m])));
  const stored = new Set(STORED);
  for (const id of stored) {
    if (!messages.has(id)) throw new Error(`scripts/protoc/stored.mjs: there is no message ${id}`);
    for (const { kind } of messages.get(id).fields)
      if (kind.type === "message") stored.add(kind.of.id);
  }
  return stored;
}
