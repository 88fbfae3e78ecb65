/** Reads commands from a terminal or a pipe. */
import { createInterface } from "node:readline";

export interface Conversation {
  readonly prompt: () => string;
  /** False ends the conversation. */
  readonly answer: (line: string) => Promise<boolean>;
  /** Ctrl-C while a line is being answered. */
  readonly interrupt: () => void;
}

/** Answers line by line until there are no more. Ctrl-C at the prompt ends it. */
export async function readLines(
  input: NodeJS.ReadableStream & { readonly isTTY?: boolean },
  output: NodeJS.WritableStream,
  { prompt, answer, interrupt }: Conversation,
): Promise<void> {
  const isTyped = input.isTTY === true;
  const lines = createInterface({ input, output });
  let isAnswering = false;
  lines.on("SIGINT", () => (isAnswering ? interrupt() : lines.close()));
  const ask = (): void => {
    lines.setPrompt(prompt());
    if (isTyped) lines.prompt();
  };
  ask();
  for await (const line of lines) {
    isAnswering = true;
    if (!(await answer(line))) break;
    isAnswering = false;
    ask();
  }
  lines.close();
}
