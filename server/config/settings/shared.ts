/** The settings of logs and security, which stores and placement members share. */
// oxlint-disable typescript/no-unnecessary-type-assertion -- isolatedDeclarations needs them.
import { NO_ENCRYPTION } from "../../../engine/storage/encryption/keys.ts";
import { DEFAULT_PERMISSIONS } from "../../../engine/store/defaults.ts";

export const LOG_SETTINGS = {
  "log-level": { kind: "level", meaning: "the older name of `log.level`, which it overrides" },
  "log-file": {
    kind: "text",
    meaning: "the older name of `log.file.filename`, which it overrides",
  },
  "log.level": {
    kind: "level",
    default: "info",
    meaning: "`debug`, `info`, `warn` or `error`; also `trace`, `warning`, `critical`, `fatal`",
  },
  "log.format": { kind: "format", default: "text", meaning: "`text` or `json`" },
  "log.file.filename": {
    kind: "text",
    defaultText: "standard error",
    meaning: "file of the log; its directory is created. SIGHUP reopens it",
  },
  "log.file.max-size": {
    kind: "count",
    default: 300,
    meaning:
      "MiB at which the file is renamed to `NAME-TIME.log`. Links and devices are not rotated",
  },
  "log.file.max-days": {
    kind: "count",
    default: 0,
    meaning: "each rotation deletes the rotated files that are older than this; 0 keeps all",
  },
  "log.file.max-backups": {
    kind: "count",
    default: 0,
    meaning: "each rotation deletes the rotated files beyond this number; 0 keeps all",
  },
} as const;

/** Only a store has a slow log. */
export const SLOW_LOG_SETTINGS = {
  "slow-log-threshold": {
    kind: "duration",
    bounds: ["0s", "24h"],
    default: "1s",
    meaning: "a request that takes this long is [logged](../operate/slow-requests.md)",
  },
} as const;

export const REDACTION_SETTINGS = {
  "security.redact-info-log": {
    kind: "redaction",
    default: "digest",
    meaning: "how logs [show keys](#permissions); `false` shows them whole",
  },
} as const;

export const CERTIFICATE_SETTINGS = {
  "security.cert-path": {
    kind: "text",
    default: "",
    defaultText: "no TLS",
    meaning: "PEM file of the node's certificate",
  },
  "security.key-path": {
    kind: "text",
    default: "",
    defaultText: "no TLS",
    meaning: "PEM file of the certificate's private key",
  },
} as const;

export const ALLOWED_NAME_SETTINGS = {
  "security.cert-allowed-cn": {
    kind: "texts",
    default: [],
    defaultText: "all names",
    meaning: "list of accepted common names",
  },
  "security.cert-allowed-san": {
    kind: "texts",
    default: [],
    defaultText: "all names",
    meaning: "list of [accepted alternative names](#certificates)",
  },
} as const;

/** The bounds apply only while permissions are on. */
export const PERMISSION_SETTINGS = {
  "security.permissions.mode": {
    kind: "text",
    default: "off",
    meaning: "`audit` logs what would be refused, and allows it; `enforce` refuses it",
  },
  "security.permissions.node-cn": {
    kind: "texts",
    defaultText: "this node's name",
    meaning: "the common names of all stores and placement members",
  },
  "security.permissions.admin-cn": {
    kind: "texts",
    defaultText: "required",
    meaning:
      "administrators. They need no entry in the policy, so they can start and recover a cluster",
  },
  "security.permissions.audit-log": {
    kind: "text",
    defaultText: "the node's log",
    meaning: "a file for the [audit log](../operate/permissions.md#audit-log)",
  },
  "security.permissions.max-policy-age": {
    kind: "duration",
    bounds: ["5s"],
    default: DEFAULT_PERMISSIONS.maxAgeMs as number,
    isReportedOnlyIfSet: true,
    meaning: "how long a store uses the policy without reaching PD",
  },
} as const;

/** The bounds apply only while encryption is on. */
export const ENCRYPTION_SETTINGS = {
  "security.encryption.data-encryption-method": {
    kind: "text",
    default: "plaintext",
    meaning: "for new files: `aes128-ctr`, `aes192-ctr`, `aes256-ctr` or `sm4-ctr`",
  },
  "security.encryption.data-key-rotation-period": {
    kind: "duration",
    bounds: ["1s"],
    default: NO_ENCRYPTION.rotationMs as number,
    isReportedOnlyIfSet: true,
    meaning: "the age at which new files get a new data key",
  },
  "security.encryption.master-key.type": {
    kind: "text",
    meaning: "`file` for a key in a file, or `plaintext` for no key. `kms` is not supported",
  },
  "security.encryption.master-key.path": {
    kind: "text",
    meaning: "a file with 64 hexadecimal digits; white space around them is ignored",
  },
  "security.encryption.previous-master-key.type": {
    kind: "text",
    meaning: "the type of a key that is tried if `master-key` does not open the directory",
  },
  "security.encryption.previous-master-key.path": { kind: "text", meaning: "the file of that key" },
} as const;

export const SECURITY_SETTINGS: typeof CERTIFICATE_SETTINGS &
  typeof ENCRYPTION_SETTINGS &
  typeof REDACTION_SETTINGS &
  typeof PERMISSION_SETTINGS &
  typeof ALLOWED_NAME_SETTINGS = {
  ...CERTIFICATE_SETTINGS,
  ...ENCRYPTION_SETTINGS,
  ...REDACTION_SETTINGS,
  ...PERMISSION_SETTINGS,
  ...ALLOWED_NAME_SETTINGS,
};
