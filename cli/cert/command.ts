/** `rutile cert`: an authority, and the certificates of nodes and clients. */
import { type Command, Option } from "commander";
import { whole } from "../common/numbers.ts";
import {
  authorityHasKeyIdentifier,
  type CertificateFiles,
  createAuthority,
  expiryOf,
  issue,
  NODE_COMMON_NAME,
} from "../../server/certificates/authority.ts";
import { CommandError, EXIT, runCommand } from "../common/failure.ts";

interface Flags {
  readonly dir: string;
  readonly days: number;
  readonly host?: readonly string[];
  readonly replace?: true;
}

const MAX_DAYS = 36_500;

export function addCert(program: Command): void {
  const cert = program.command("cert").description("make an authority and certificates for TLS");
  const add = (name: string, description: string, days: number): Command =>
    cert
      .command(name)
      .description(description)
      .option("--dir <directory>", "where the authority is, and the files go", "certs")
      .option("--days <count>", "how long it is valid", whole(1, MAX_DAYS), days);
  const hosts = (description: string): Option =>
    new Option("--host <list>", description).argParser(
      (text: string, earlier: readonly string[] | undefined) => [
        ...(earlier ?? []),
        ...text.split(",").map((host) => host.trim()),
      ],
    );
  const replace = new Option("--replace", "overwrite the files, to renew a certificate");

  add("ca", "make an authority: ca.pem and ca-key.pem", 3650).action(({ dir, days }: Flags) =>
    runCommand(async () => report("the authority", await createAuthority(dir, days))),
  );
  add("node <name>", "make the certificate of a store or a placement member", 365)
    .addOption(hosts("the host names and addresses at which it is reached").makeOptionMandatory())
    .addOption(replace)
    .action((name: string, flags: Flags) => runCommand(() => make(name, NODE_COMMON_NAME, flags)));
  add("client <name>", "make the certificate of the user of this name", 365)
    .addOption(hosts("if it also serves, as TiDB does: its host names and addresses"))
    .addOption(replace)
    .action((name: string, flags: Flags) =>
      runCommand(() => {
        if (name !== NODE_COMMON_NAME) return make(name, name, flags);
        throw new CommandError(EXIT.usage, `${name} is the name of nodes`);
      }),
    );
}

async function make(name: string, commonName: string, flags: Flags): Promise<void> {
  const { dir, days, host: hosts = [], replace = false } = flags;
  report(`"${commonName}"`, await issue(dir, { name, commonName, hosts, days, replace }));
  if (await authorityHasKeyIdentifier(dir)) return;
  process.stderr.write(
    `warning: the authority in ${dir} has no key identifier, so strict verifiers such as Python 3.13 reject its certificates; they need a new authority in another directory\n`,
  );
}

function report(whose: string, files: CertificateFiles): void {
  const until = expiryOf(files).toISOString().slice(0, 10);
  process.stdout.write(`wrote ${files.cert} and ${files.key} for ${whose}, valid until ${until}\n`);
}
