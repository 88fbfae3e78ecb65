/** Opens an embedded database for a command, beside the processes that share it. */
import { HAS_UNIX_SOCKETS } from "../runtime/system.ts";
import { openDatabase, type OpenDatabase, TOOL_OPTIONS } from "./database.ts";

/** With `readOnly` it never owns the database. `timeoutMs` limits the wait for another process. */
export function openForTool(
  directory: string,
  readOnly: boolean,
  timeoutMs: number,
): Promise<OpenDatabase> {
  if (!HAS_UNIX_SOCKETS) return openDatabase(directory, { ...TOOL_OPTIONS, readOnly });
  const participant = readOnly ? "reading_tool" : "writing_tool";
  const options = { ...TOOL_OPTIONS, shared: true, create: !readOnly };
  return openDatabase(directory, options, { participant, timeoutMs });
}
