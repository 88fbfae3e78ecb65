/** The settings `security.permissions.*`, which stores and placement members share. */
import { X509Certificate } from "node:crypto";
import type { ConfiguredNames } from "../../engine/access/rights.ts";
import { isName, NAME_RULE } from "../../engine/access/policy.ts";
import { DEFAULT_PERMISSIONS } from "../../engine/store/defaults.ts";
import type { PermissionsConfig } from "../../engine/store/types.ts";
import { commonName, type NodeTls } from "../../runtime/network/tls.ts";
import { boundsProblems } from "./bounds.ts";
import { defaultsOf, type FileOf } from "./setting.ts";
import { PERMISSION_SETTINGS } from "./settings/shared.ts";

export interface PermissionSettings extends ConfiguredNames, PermissionsConfig {
  /** Undefined: the node's log. */
  readonly auditLog: string | undefined;
}

const MODES = ["off", "audit", "enforce"];
const DEFAULTS = defaultsOf(PERMISSION_SETTINGS);

/** Undefined if permissions are off. A string says what is wrong. */
export function permissionSettings(
  file: FileOf<typeof PERMISSION_SETTINGS>,
  tls: NodeTls | undefined,
): PermissionSettings | string | undefined {
  const mode = file["security.permissions.mode"] ?? DEFAULTS["security.permissions.mode"];
  if (!MODES.includes(mode)) return 'security.permissions.mode must be "off", "audit" or "enforce"';
  if (mode === "off") return undefined;
  if (tls === undefined)
    return "security.permissions.mode requires TLS, but no certificates are set";
  const own = commonName(new X509Certificate(tls.cert).toLegacyObject());
  const nodes = file["security.permissions.node-cn"] ?? [own];
  const admins = file["security.permissions.admin-cn"] ?? [];
  const maxAgeMs =
    file["security.permissions.max-policy-age"] ?? DEFAULTS["security.permissions.max-policy-age"];
  if (!isName(own)) return "with permissions, this node's certificate needs one common name";
  if (![...nodes, ...admins].every(isName))
    return `a name in security.permissions must have ${NAME_RULE}`;
  if (!nodes.includes(own))
    return `security.permissions.node-cn must list this node's own name, "${own}"`;
  if (admins.length === 0) return "security.permissions.admin-cn must name an administrator";
  const both = admins.find((name) => nodes.includes(name));
  if (both !== undefined)
    return `"${both}" names a node, so security.permissions.admin-cn must not list it`;
  const [problem] = boundsProblems(file, PERMISSION_SETTINGS);
  if (problem !== undefined) return problem;
  const auditLog = file["security.permissions.audit-log"] || undefined;
  return {
    ...DEFAULT_PERMISSIONS,
    enforces: mode === "enforce",
    maxAgeMs,
    nodes,
    admins,
    auditLog,
  };
}
