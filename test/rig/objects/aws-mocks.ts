/** Mocks of AWS's services on loopback, and an environment in which nothing else can be reached. */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, Socket } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { afterRun } from "../../harness.ts";
import { IS_WINDOWS } from "../systems/needs.ts";

const root = mkdtempSync(join(tmpdir(), "rutile-aws-"));
afterRun(() => rmSync(root, { recursive: true }));

/** A new directory with these files. */
export function homeWith(files: Readonly<Record<string, string>>): string {
  const home = mkdtempSync(join(root, "home-"));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(home, name)), { recursive: true });
    writeFileSync(join(home, name), content.replaceAll("$HOME", home));
  }
  return home;
}

export interface Issuer {
  readonly url: string;
  requests: number;
  /** Is added to each key id. */
  suffix: string;
}

/** Serves STS and container credentials. A key id names its role, and who has asked for it. */
export async function startIssuer(): Promise<Issuer> {
  const server = createServer((request, response) => {
    issuer.requests += 1;
    void text(request).then((body) => {
      const form = new URLSearchParams(body);
      const signer = /Credential=([^/]+)/.exec(request.headers.authorization ?? "")?.[1];
      const action = form.get("Action");
      const caller = form.get("WebIdentityToken") ?? signer;
      const id = action === null ? "container" : `${form.get("RoleArn")}-for-${caller}`;
      const Expiration = new Date(Date.now() + 3_600_000).toISOString();
      const keys = { AccessKeyId: id + issuer.suffix, SecretAccessKey: "secret", Expiration };
      if (action === null) return response.end(JSON.stringify({ ...keys, Token: "session" }));
      const fields = Object.entries({ ...keys, SessionToken: "session" });
      const inner = fields.map(([name, value]) => `<${name}>${value}</${name}>`).join("");
      const result = `<${action}Result><Credentials>${inner}</Credentials></${action}Result>`;
      return response.end(`<${action}Response>${result}</${action}Response>`);
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  afterRun(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const issuer: Issuer = { url, requests: 0, suffix: "" };
  return issuer;
}

/** The setting of a profile whose credentials a process prints from this file. */
export const printingProcess = (path: string): string =>
  `credential_process = ${IS_WINDOWS ? "type" : "/bin/cat"} "${path}"\n`;

/** Runs `body` with only these variables. A connection to another host is withheld, and listed. */
export async function isolated<T>(
  variables: NodeJS.ProcessEnv,
  body: (withheld: readonly string[]) => Promise<T>,
): Promise<T> {
  const { env } = process;
  const connect = Reflect.get(Socket.prototype, "connect") as (...given: unknown[]) => Socket;
  const withheld: string[] = [];
  process.env = { ...variables, AWS_EC2_METADATA_DISABLED: "true" };
  Socket.prototype.connect = function (this: Socket, ...given: unknown[]): Socket {
    const { host } = given.flat()[0] as { readonly host?: string };
    if (host === "127.0.0.1") return connect.apply(this, given);
    withheld.push(String(host));
    process.nextTick(() => this.destroy(new Error(`the connection to ${host} is withheld`)));
    return this;
  };
  try {
    return await body(withheld);
  } finally {
    process.env = env;
    Socket.prototype.connect = connect;
  }
}
