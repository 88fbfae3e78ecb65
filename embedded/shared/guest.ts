/** Joins the owner of a shared database: the guest's side of `handshake.ts`. */
import { writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { pathOf, type PinnedDirectory } from "../../runtime/files/directory.ts";
import { removeUnlocked } from "../../runtime/files/lock-file.ts";
import { connectIn } from "../../runtime/files/lock-socket.ts";
import {
  CREATED,
  isSecret,
  joinLine,
  pidOf,
  PROOF_PREFIX,
  readLine,
  type Welcome,
} from "./handshake.ts";
import type { Obstacle, RoleEnd } from "./ownership.ts";
import { isDenial } from "./permissions.ts";
import type { Role } from "./transport.ts";

export interface Guest extends Role {
  readonly ownersGcLifeTimeMs: number;
}

export const describeSilence = (socket: string): string =>
  `process ${pidOf(socket)}, which owns the database, does not answer`;

export async function joinOwner(
  directory: PinnedDirectory,
  name: string,
  wantsHandover: boolean,
  signal: AbortSignal,
): Promise<Guest | Obstacle> {
  const connect = (line: string): Socket => {
    const socket = connectIn(pathOf(directory), name);
    socket.on("error", () => socket.destroy()).write(`${line}\n`);
    return socket;
  };
  const control = connect(joinLine(name, wantsHandover));
  const ended = new Promise<RoleEnd>((resolve) =>
    control.once("close", () => resolve({ type: "lost" })),
  );
  const leave = (): void => void control.destroy();
  signal.addEventListener("abort", leave);
  const owner = `process ${pidOf(name)}, which owns the database in ${directory.path},`;
  try {
    const welcome = await shakeHands(control, directory);
    if (welcome === undefined) return { type: "interrupted" };
    if ("refusal" in welcome) throw new Error(`${owner} refuses this one: ${welcome.refusal}`);
    if (welcome.getsLatest !== true)
      throw new Error(`${owner} runs a release before 0.12.0: stop it, or upgrade it first`);
    control.resume();
    const { GuestTransport } = await import("./guest-transport.ts");
    const transport = new GuestTransport(() => connect(welcome.token), describeSilence(name));
    const stop = async (): Promise<void> => {
      transport.close();
      leave();
      await ended;
    };
    const direct = { getLatest: transport.getLatest };
    return { transport, direct, stop, ended, ownersGcLifeTimeMs: welcome.gcLifeTimeMs };
  } catch (error) {
    leave();
    if (!isDenial(error)) throw error;
    const need = "admits only processes that may write that directory and its socket";
    const detail = `permission denied: ${owner} ${need}. Run all of them as the same user`;
    return { type: "denied", detail };
  } finally {
    signal.removeEventListener("abort", leave);
  }
}

/** Undefined if the connection ends first. */
async function shakeHands(
  control: Socket,
  directory: PinnedDirectory,
): Promise<Welcome | undefined> {
  const challenge = await readLine(control);
  if (control.errored !== null && isDenial(control.errored)) throw control.errored;
  if (challenge === undefined) return undefined;
  if (!isSecret(challenge)) throw new Error("its owner speaks an unknown protocol");
  const proof = join(pathOf(directory), PROOF_PREFIX + challenge);
  writeFileSync(proof, "", { flag: "wx" });
  control.write(`${CREATED}\n`);
  const line = await readLine(control);
  removeUnlocked(proof);
  return line === undefined ? undefined : (JSON.parse(line) as Welcome);
}
