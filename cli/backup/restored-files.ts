/** The stores' role in `rutile restore`: where they should read, and what they have done. */
import type { RestoreWays } from "../../backup/core/file-uploads.ts";
import type { Run } from "../../backup/core/ports.ts";
import { StorageBackend } from "../../engine/protocol/gen/brpb.ts";
import { BackupLocation } from "../../engine/protocol/gen/kvrpcpb.ts";
import { BackupDirectory } from "../../backup/node/directory.ts";
import type { LocationFlags } from "./locations.ts";
import { plural } from "../common/progress.ts";
import { causeOf, storeLocation } from "./store-files.ts";

export const locator =
  (flags: LocationFlags, hasTls: () => boolean): NonNullable<Run["locate"]> =>
  (directory) => {
    if (!(directory instanceof BackupDirectory)) return "the backup is not in a storage";
    const found = storeLocation(directory, flags, hasTls());
    if (typeof found === "string") return found;
    const storage = StorageBackend.encode(found.storage);
    return BackupLocation.make({ storage, secret: found.secret });
  };

export function describeRestoreWays({
  read,
  sent,
  problem,
  merged,
  refused,
  refusal,
}: RestoreWays): string[] {
  const cause = causeOf(problem);
  return [
    ...(read === 0 ? [] : [`${plural(read, "file")} read by the stores`]),
    ...(sent === 0 ? [] : [`${plural(sent, "file")} passed through this command${cause}`]),
    ...(merged === 0
      ? []
      : [`${plural(merged, "file")} merged with later changes by this command`]),
    ...(refused === 0 ? [] : [`${plural(refused, "key range")} sent row by row (${refusal})`]),
  ];
}
