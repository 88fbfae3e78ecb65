/**
 * Security settings that have no effect. A file that asks for a protection and does not get it is
 * refused. If the file itself turns the protection off, the node only warns.
 */
import type { NodeTls } from "../../runtime/network/tls.ts";
import { allProblems } from "./bounds.ts";
import { encryptionWarnings, unusedKeyProblem } from "./encryption.ts";
import type { FileOf } from "./setting.ts";
import {
  type ALLOWED_NAME_SETTINGS,
  type ENCRYPTION_SETTINGS,
  PERMISSION_SETTINGS,
} from "./settings/shared.ts";

const SAN = "security.cert-allowed-san";
const MODE = "security.permissions.mode";

type File = FileOf<
  typeof ENCRYPTION_SETTINGS & typeof PERMISSION_SETTINGS & typeof ALLOWED_NAME_SETTINGS
>;

export const protectionProblem = (file: File, tls: NodeTls | undefined): string | undefined =>
  allProblems([
    altNameProblem(file, tls),
    file[MODE] === undefined
      ? unusedPermissions(file, ', or "off" to run without them')
      : undefined,
    unusedKeyProblem(file),
  ]);

export function protectionWarnings(file: File): readonly string[] {
  const unused = file[MODE] === "off" ? unusedPermissions(file, "") : undefined;
  return [...(unused === undefined ? [] : [unused]), ...encryptionWarnings(file)];
}

function altNameProblem(file: File, tls: NodeTls | undefined): string | undefined {
  // An empty list is the default, and asks for no protection.
  if (file[SAN] === undefined || file[SAN].length === 0) return undefined;
  if (tls === undefined) return `${SAN} requires TLS: set certificates, or remove it`;
  return file[SAN].every((name) => name === "")
    ? `${SAN} has only empty names: name the clients, or remove it to admit all`
    : undefined;
}

function unusedPermissions(file: File, remedy: string): string | undefined {
  const unused = Object.keys(PERMISSION_SETTINGS).filter((key) => key !== MODE && key in file);
  if (unused.length === 0) return undefined;
  return `permissions are off: ${MODE} must be "enforce" or "audit" for ${unused.join(", ")}${remedy}`;
}
