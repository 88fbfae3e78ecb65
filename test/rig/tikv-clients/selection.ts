/** Which of TiKV's clients a test runs. */
import { tally } from "../../harness.ts";
import { findClients, type RealClient } from "./real-client.ts";

/** `TEST_CLIENTS` lists parts of names, with commas. Without it, every client is selected. */
export const isSelected = (name: string): boolean =>
  (process.env["TEST_CLIENTS"] ?? "").split(",").some((part) => name.includes(part));

/** Builds the wanted clients. One whose toolchain is missing counts as a skipped check. */
export async function selectedClients(
  isWanted: (name: string) => boolean = () => true,
): Promise<readonly RealClient[]> {
  const clients: RealClient[] = [];
  for (const found of await findClients((name) => isWanted(name) && isSelected(name))) {
    if ("missing" in found) tally.skipped(found.name, found.missing);
    else clients.push(found.client);
  }
  return clients;
}

/** The client that CI runs in full. */
export const isRecentGo = (name: string): boolean => name.includes("client-go of");
