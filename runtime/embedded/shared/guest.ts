/** Joins the owner of a shared database: the guest's side of `handshake.ts`. */
import { writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { pathOf, type PinnedDirectory } from "../../files/directory.ts";
import { removeUnlocked } from "../../files/lock-file.ts";
import { connectIn } from "../../files/lock-socket.ts";
import {
  CREATED,
  isSecret,
  JOIN,
  pidOf,
  PROOF_PREFIX,
  readLine,
  type Welcome,
} from "./handshake.ts";
import type { Role } from "./transport.ts";

export interface Guest extends Role {
  /** Resolves when the owner has closed the database, or has ended. */
  readonly ownerLeft: Promise<void>;
  readonly ownersGcLifeTimeMs: number;
}

export const describeSilence = (directory: string, socket: string): string =>
  `process ${pidOf(socket)}, which owns the database in ${directory}, does not answer`;

/** Undefined if nobody listens, the owner leaves, or `signal` is aborted. Throws a refusal. */
export async function joinOwner(
  directory: PinnedDirectory,
  name: string,
  signal: AbortSignal,
): Promise<Guest | undefined> {
  const connect = (line: string): Socket => {
    const socket = connectIn(pathOf(directory), name);
    socket.on("error", () => socket.destroy()).write(`${line}\n`);
    return socket;
  };
  const control = connect(JOIN);
  const ownerLeft = new Promise<void>((resolve) => control.once("close", () => resolve()));
  const leave = (): void => void control.destroy();
  signal.addEventListener("abort", leave);
  try {
    const welcome = await shakeHands(control, directory);
    if (welcome === undefined) return undefined;
    if ("refusal" in welcome)
      throw new Error(`its owner, process ${pidOf(name)}, refuses this one: ${welcome.refusal}`);
    control.resume();
    const { GuestTransport } = await import("./guest-transport.ts");
    const silence = describeSilence(directory.path, name);
    const transport = new GuestTransport(() => connect(welcome.token), silence);
    const stop = (): Promise<void> => {
      transport.close();
      leave();
      return ownerLeft;
    };
    const ownersGcLifeTimeMs = welcome.gcLifeTimeMs;
    return { transport, direct: undefined, stop, ownerLeft, ownersGcLifeTimeMs };
  } catch (error) {
    leave();
    throw error;
  } finally {
    signal.removeEventListener("abort", leave);
  }
}

async function shakeHands(
  control: Socket,
  directory: PinnedDirectory,
): Promise<Welcome | undefined> {
  const challenge = await readLine(control);
  const failure: NodeJS.ErrnoException | null = control.errored;
  if (failure?.code === "EACCES")
    throw new Error("permission denied for its socket: run all its processes as the same user");
  if (challenge === undefined) return undefined;
  if (!isSecret(challenge)) throw new Error("its owner speaks an unknown protocol");
  const proof = join(pathOf(directory), PROOF_PREFIX + challenge);
  writeFileSync(proof, "", { flag: "wx" });
  control.write(`${CREATED}\n`);
  const line = await readLine(control);
  removeUnlocked(proof);
  return line === undefined ? undefined : (JSON.parse(line) as Welcome);
}
