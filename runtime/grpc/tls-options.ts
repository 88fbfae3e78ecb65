/** A public type, apart from the client's declarations, which need those of Node. */

/** TLS options, as PEM text. Without `ca`, the system's authorities are trusted. */
export interface TlsOptions {
  /** The authorities that may sign a server's certificate. */
  readonly ca?: string | Uint8Array;
  /** The client's certificate. */
  readonly cert?: string | Uint8Array;
  /** The private key of `cert`. */
  readonly key?: string | Uint8Array;
  /** The name that a server's certificate must have. Default: the host of its address. */
  readonly serverName?: string;
}

/** A function is called for each new connection. */
export type TlsSource = TlsOptions | (() => TlsOptions);
