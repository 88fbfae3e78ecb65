/** The subcommands of `rutile ctl` for users and roles. See docs/operate/permissions.md. */
import { type Command, Option } from "commander";
import {
  change,
  type GrantFlags,
  grantOf,
  listRoles,
  listUsers,
  type PermissionFlags,
  showPermissions,
} from "../live/permissions.ts";
import { encodingOption } from "../../common/bytes.ts";
import { addConnectionFlags } from "../../common/connection.ts";
import { runCommand } from "../../common/failure.ts";

const GROUP = "Permissions:";
const KEYS = [
  new Option("--keyspace <name>", "the keys of this keyspace"),
  new Option("--prefix <key>", "the keys that begin with this"),
  new Option("--all", "all keys of the cluster").conflicts(["keyspace", "prefix"]),
  new Option("--mode <mode>", "which data")
    .choices(["raw", "transactional", "both"])
    .default("both"),
  encodingOption(),
];

export function addPermissionCommands(ctl: Command): void {
  const user = ctl.command("user").description("manage users").helpGroup(GROUP);
  add(user, "list", "list the users and their roles", listUsers);
  for (const [usage, description, action] of [
    ["add <name> [roles...]", "add the user of a certificate's common name", "add-user"],
    ["grant <name> <roles...>", "give roles to a user", "grant-roles"],
    ["revoke <name> <roles...>", "take roles from a user", "revoke-roles"],
  ] as const) {
    add(user, usage, description, (name: string, roles: string[], flags: PermissionFlags) =>
      change({ action, name, roles }, flags),
    );
  }
  add(user, "remove <name>", "remove a user", (name: string, flags: PermissionFlags) =>
    change({ action: "remove-user", name }, flags),
  );

  const role = ctl.command("role").description("manage roles").helpGroup(GROUP);
  add(role, "list", "list the roles and their grants", listRoles, [encodingOption()]);
  add(role, "add <name>", "add a role without grants", (name: string, flags: PermissionFlags) =>
    change({ action: "add-role", name }, flags),
  );
  const grant = (name: string, access: string, flags: GrantFlags): Promise<void> =>
    change({ action: "grant", name, grant: grantOf(access, flags) }, flags);
  add(role, "grant <name> <read|write>", "give a role access to keys", grant, KEYS);
  const revoke = (name: string, flags: GrantFlags): Promise<void> =>
    change({ action: "revoke", name, grant: grantOf("read", flags) }, flags);
  add(role, "revoke <name>", "remove a role's grant on these keys", revoke, KEYS);
  add(role, "remove <name>", "remove a role", (name: string, flags: PermissionFlags) =>
    change({ action: "remove-role", name }, flags),
  );

  add(ctl, "permissions", "show which stores enforce permissions", showPermissions).helpGroup(
    GROUP,
  );
}

function add(
  parent: Command,
  usage: string,
  description: string,
  action: (...values: never[]) => Promise<void>,
  options: readonly Option[] = [],
): Command {
  const command = parent.command(usage).description(description);
  for (const option of options) command.addOption(option);
  return addConnectionFlags(command.option("--json", "print one JSON object")).action(
    (...values: unknown[]) => runCommand(() => action(...(values as never[]))),
  );
}
