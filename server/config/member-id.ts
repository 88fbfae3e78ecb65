/** The name and id of a placement member. `rutile/embedded` needs them without PD's settings. */
import { createHash } from "node:crypto";
import { PeerId } from "../../engine/base/ids.ts";

export const DEFAULT_NAME = "pd";

/** A member keeps its id for life, wherever it moves: 48 bits of a digest of its name. */
export function memberId(name: string): PeerId {
  const digest = createHash("sha256").update(`rutile placement member ${name}`).digest();
  return PeerId(digest.readUIntBE(0, 6) || 1);
}
