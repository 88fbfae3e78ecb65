/** Opens an embedded database for a command, beside the application if that shares it. */
import { probeSocket } from "../files/lock-socket.ts";
import { openDatabase, type OpenDatabase, TOOL_OPTIONS } from "./database.ts";
import { findSocket } from "./shared/handshake.ts";

export interface ToolDatabase extends OpenDatabase {
  readonly isShared: boolean;
}

/**
 * `readOnly` applies to a closed database. `timeoutMs` limits the wait for a shared one's owner.
 */
export async function openForTool(
  directory: string,
  readOnly: boolean,
  timeoutMs: number,
): Promise<ToolDatabase> {
  if (!(await hasOwner(directory))) {
    try {
      return { ...(await openDatabase(directory, { ...TOOL_OPTIONS, readOnly })), isShared: false };
    } catch (error) {
      // A takeover may have begun meanwhile.
      if (!(await hasOwner(directory))) throw error;
    }
  }
  const opened = await openDatabase(directory, { ...TOOL_OPTIONS, shared: true }, { timeoutMs });
  return { ...opened, isShared: true };
}

async function hasOwner(directory: string): Promise<boolean> {
  const socket = findSocket(directory);
  return socket !== undefined && probeSocket(directory, socket);
}
