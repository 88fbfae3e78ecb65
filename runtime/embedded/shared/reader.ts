/** Reads a shared database that has no owner, as a read-only `open` does, until one arrives. */
import { probeLocks, useOf } from "../../files/lock.ts";
import { isChange } from "../../files/unused-directory.ts";
import { isInUse } from "../directory.ts";
import { type NodesOptions, startNodes } from "../nodes.ts";
import type { Obstacle, RoleEnd } from "./ownership.ts";
import type { Role } from "./transport.ts";

export async function becomeReader(options: NodesOptions): Promise<Role | Obstacle> {
  const { directory } = options;
  let end!: (cause: RoleEnd) => void;
  const ended = new Promise<RoleEnd>((resolve) => (end = resolve));
  const failed = (cause: string): void =>
    end(isChange(cause) ? { type: "lost" } : { type: "failed", cause });
  const nodes = await startNodes({ ...options, readOnly: true, failed });
  if (typeof nodes !== "string")
    return { transport: nodes.transport, direct: nodes.direct, ended, stop: () => nodes.stop() };
  if (isChange(nodes)) return { type: "interrupted" };
  if (!isInUse(nodes)) return { type: "failed", cause: nodes };
  const isShared = useOf(directory, await probeLocks(directory)) !== undefined;
  return { type: "in_use", detail: nodes, isShared };
}
