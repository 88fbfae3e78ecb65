/** Errors that come from a missing permission or a read-only file system, not from the disk. */
import { type Denial, describeFailure } from "../../engine/storage/disk.ts";

export function denialOf(error: unknown): Denial | undefined {
  const code = (error as NodeJS.ErrnoException | null)?.code;
  if (code === "EROFS") return "read_only";
  return code === "EACCES" || code === "EPERM" ? "permission_denied" : undefined;
}

/** Makes the message of a denial name `path` and the remedy. Other errors stay as they are. */
export function withRemedy(error: unknown, path: string): unknown {
  const denial = denialOf(error);
  if (denial === undefined) return error;
  const { code } = error as NodeJS.ErrnoException;
  const message = `cannot open ${path}: ${describeFailure(denial)}`;
  // The stack would only hide the remedy.
  return Object.assign(new Error(message), { code, path, stack: message });
}
