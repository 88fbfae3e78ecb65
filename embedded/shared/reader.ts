/**
 * Reads a shared database that has no owner, as a read-only `open` does, until one arrives. Any
 * other change of the files ends the command, because it may have put back an older copy.
 */
import { readdirSync, statSync } from "node:fs";
import { probeLocks, useOf } from "../../runtime/files/lock.ts";
import { isChange } from "../../runtime/files/unused-directory.ts";
import { isInUse } from "../directory.ts";
import { type NodesOptions, startNodes } from "../nodes.ts";
import type { Obstacle, RoleEnd } from "./ownership.ts";
import type { Role } from "./transport.ts";

export async function becomeReader(options: NodesOptions): Promise<Role | Obstacle> {
  const { directory } = options;
  const before = entriesOf(directory);
  const detail = useOf(directory, await probeLocks(directory));
  if (detail !== undefined) return { type: "in_use", detail, isShared: true };
  // An owner locks the directory itself before it touches the folders.
  const hasHadOwner = (): boolean => entriesOf(directory) !== before;
  const { promise: ended, resolve: end } = Promise.withResolvers<RoleEnd>();
  const failed = (cause: string): void =>
    end(isChange(cause) && hasHadOwner() ? { type: "lost" } : { type: "failed", cause });
  const nodes = await startNodes({ ...options, readOnly: true, failed });
  if (typeof nodes !== "string")
    return { transport: nodes.transport, direct: nodes.direct, ended, stop: () => nodes.stop() };
  if (hasHadOwner()) return { type: "interrupted" };
  if (isInUse(nodes)) return { type: "in_use", detail: nodes, isShared: false };
  return { type: "failed", cause: nodes };
}

/** With the time of change, which also shows entries that were made and removed again. */
function entriesOf(directory: string): string | undefined {
  try {
    return [statSync(directory, { bigint: true }).ctimeNs, ...readdirSync(directory)].join("/");
  } catch {
    // The next look at the directory reports it.
    return undefined;
  }
}
