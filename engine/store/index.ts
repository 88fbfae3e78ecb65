export {
  decodeStoreMessage,
  decodeStoreMessages,
  describeStoreMessage,
  encodeStoreMessage,
  lendStoreMessage,
} from "../region/codec.ts";
export { isPiece, type PieceMessage, receivedMessage, sentMessage } from "../region/transfer.ts";
export type { Replica } from "../region/replica.ts";
export { holdsWrites, isGroupedWrite, MAX_HOLD_MS } from "./group-commit.ts";
export { skippableTicks } from "./idle-ticks.ts";
export { causeOfJob, IoMeter } from "./io-meter.ts";
export { sampleOf } from "./load/samples.ts";
export { LocalReader } from "./local-reader.ts";
export { open, type OpenStore } from "./open.ts";
export {
  damage,
  hasBackgroundWork,
  hasHungDisk,
  hasOtherPeers,
  identity,
  isDrained,
  isJoined,
  keyKinds,
  leadsAll,
  levelsOf,
  replicas,
  storeId,
  diskFailure,
  view,
} from "./query.ts";
export type { StoreState } from "./state.ts";
export { step, type StoreStep } from "./step.ts";
export type * from "./types.ts";
export { currentPolicy } from "./pd/access-policy.ts";
