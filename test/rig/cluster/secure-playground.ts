/** `rutile playground --secure` with one store, and the commands that manage it. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { hex, Key } from "../../../engine/base/bytes.ts";
import { keyspaceRange } from "../../../engine/base/keyspace.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../../engine/protocol/services.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import type { Certificates } from "../../../runtime/network/tls.ts";
import { freePortRange } from "../../../bench/cluster/ports.ts";
import { issue } from "../../../server/certificates/authority.ts";
import { type PdRequest, pdRequest } from "../../../cli/common/pd-http.ts";
import type { PermissionsJson } from "../../../engine/access/json.ts";
import { eventually } from "../runtime/eventually.ts";

const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const PERMISSIONS = "/pd/api/v1/permissions";

export interface Ran {
  readonly status: number;
  /** Standard output, then standard error. */
  readonly text: string;
}

export class SecurePlayground {
  readonly directory: string = mkdtempSync(join(tmpdir(), "rutile-secure-"));
  readonly certs: string = join(this.directory, "certs");
  port = 0;
  #stop: () => Promise<unknown> = () => Promise.resolve();

  get pd(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** Also starts it again, on the same ports. */
  async start(flags: readonly string[]): Promise<void> {
    await this.#stop();
    this.port ||= await freePortRange(8);
    const args = [`--data-dir=${this.directory}`, `--port-base=${this.port}`, "--stores=1"];
    const child = spawn(process.execPath, [CLI, "playground", ...args, ...flags]);
    const closed = once(child, "close");
    this.#stop = () => (child.kill("SIGINT"), closed);
    let said = "";
    await new Promise<void>((resolve, reject) => {
      for (const stream of [child.stdout, child.stderr]) {
        stream.setEncoding("utf8").on("data", (text: string) => {
          if ((said += text).includes("Serving.")) resolve();
        });
      }
      void closed.then(() => reject(new Error(`the playground has ended: ${said}`)));
    });
  }

  async remove(): Promise<void> {
    await this.#stop();
    rmSync(this.directory, { recursive: true });
  }

  /** Runs `rutile` with the certificate of `user`. */
  run(user: string, command: string): Promise<Ran> {
    const env = {
      ...process.env,
      RUTILE_PD: this.pd,
      RUTILE_CACERT: join(this.certs, "ca.pem"),
      RUTILE_CERT: join(this.certs, `${user}.pem`),
      RUTILE_KEY: join(this.certs, `${user}-key.pem`),
    };
    const options = { env, cwd: this.directory };
    return new Promise((resolve) => {
      execFile(process.execPath, [CLI, ...command.split(" ")], options, (error, out, err) =>
        resolve({ status: Number(error?.code ?? 0), text: out + err }),
      );
    });
  }

  /** Runs the commands at once, as the administrator. All must succeed. */
  async admin(...commands: readonly string[]): Promise<string> {
    const results = await Promise.all(commands.map((command) => this.run("admin", command)));
    const failed = results.findIndex(({ status }) => status !== 0);
    if (failed >= 0) throw new Error(`${commands[failed]}: ${results[failed]?.text}`);
    return results.map(({ text }) => text).join("");
  }

  /** Makes a certificate, a user and its role `USER-role`, without starting processes for that. */
  async addTenant(
    user: string,
    access: "read" | "write",
    keyspace: string,
    prefix = "",
  ): Promise<void> {
    await issue(this.certs, { name: user, commonName: user, hosts: [], days: 1, replace: false });
    const name = `${user}-role`;
    await this.change(
      { action: "add-role", name },
      { action: "grant", name, grant: { access, keyspace, prefix: hex(Key(prefix)) } },
      { action: "add-user", name: user, roles: [name] },
    );
  }

  /** Changes the policy over HTTP, and waits until the store has it. */
  async change(...changes: readonly object[]): Promise<void> {
    for (const body of changes) await this.#http(PERMISSIONS, { method: "POST", body });
    await eventually("the store has the policy", async () => {
      const { revision, stores } = await this.policy();
      return stores.every((store) => store.revision === revision);
    });
  }

  policy(): Promise<PermissionsJson> {
    return this.#http(PERMISSIONS);
  }

  #http<T>(path: string, request?: PdRequest): Promise<T> {
    const admin = { endpoints: [this.pd], options: { tls: this.tls("admin") }, timeoutMs: 60_000 };
    return pdRequest(admin, path, request);
  }

  /** Makes regions begin at `keys`, for raw and for transactional data. */
  async split(keyspace: string, keys: readonly string[]): Promise<void> {
    const { id } = await this.#http<{ id: number }>(`/pd/api/v2/keyspaces/${keyspace}`);
    const splitKeys = (["raw", "transactional"] as const).flatMap((mode) =>
      keys.map((key) => encodeKey(Key(keyspaceRange(mode, id).start + key))),
    );
    const { GetMembers, SplitRegions } = PD_SERVICE.methods;
    const pd = createGrpcClient(this.pd, this.tls("admin"));
    await eventually("the regions are split", async () => {
      const members = await pd.unary(GetMembers, GetMembers.request.make());
      const clusterId = members.ok ? (members.response.header?.clusterId ?? 0n) : 0n;
      const header = RequestHeader.make({ clusterId });
      const split = await pd.unary(SplitRegions, SplitRegions.request.make({ header, splitKeys }));
      return split.ok && split.response.finishedPercentage === 100;
    }).finally(() => pd.close());
  }

  tls(user: string): Certificates {
    const read = (name: string): Buffer => readFileSync(join(this.certs, `${name}.pem`));
    return { ca: read("ca"), cert: read(user), key: read(`${user}-key`) };
  }

  log(name: string): string {
    return readFileSync(join(this.directory, `${name}.log`), "utf8");
  }
}
