/**
 * Security settings that have no effect. Released versions start with them, so they
 * are not refused: the node warns at its start and in `--config-check`.
 */
import type { NodeTls } from "../network/tls.ts";
import { encryptionWarnings } from "./encryption.ts";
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

export const protectionWarnings = (file: File, tls: NodeTls | undefined): readonly string[] => [
  ...altNameWarnings(file, tls),
  ...permissionWarnings(file),
  ...encryptionWarnings(file),
];

function altNameWarnings(file: File, tls: NodeTls | undefined): readonly string[] {
  if (file[SAN] === undefined) return [];
  if (tls === undefined) return [`every client is admitted: ${SAN} is set, but TLS is off`];
  return file[SAN].every((name) => name === "")
    ? [`${SAN} restricts no client: its names are empty`]
    : [];
}

function permissionWarnings(file: File): readonly string[] {
  if ((file[MODE] ?? "off") !== "off") return [];
  const unused = Object.keys(PERMISSION_SETTINGS).filter((key) => key !== MODE && key in file);
  if (unused.length === 0) return [];
  return [`permissions are off: ${MODE} must be "enforce" or "audit" for ${unused.join(", ")}`];
}
