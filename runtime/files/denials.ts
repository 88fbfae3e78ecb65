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

/** The message of an error of a file in `directory`. That of a denial names the remedy. */
export function describeRefusal(error: unknown, directory: string): string {
  const { message, path = directory } = error as NodeJS.ErrnoException;
  const denial = denialOf(error);
  if (denial === undefined) return message;
  return `${path.replace(/^\/proc\/self\/fd\/\d+/, () => directory)}: ${describeFailure(denial)}`;
}
