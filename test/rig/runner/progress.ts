/**
 * Shows how many test files have ended: in one line on a terminal, and otherwise at each tenth. It
 * repeats the count on standard error while files take long.
 */

export interface Progress {
  readonly print: (output: string) => void;
  readonly fileEnded: () => void;
}

export const MAX_SILENCE_MS = 10_000;

export function showProgress(files: number): Progress {
  const { stdout, stderr } = process;
  const erase = stdout.isTTY ? "\r\x1b[K" : "";
  const tenthOf = (count: number): number => Math.floor((10 * count) / files);
  let ended = 0;
  const line = (): string =>
    `${erase}${ended} of ${files} files, ${Math.round(process.uptime())} s`;
  const repeat = (): boolean => (stdout.isTTY ? stdout.write(line()) : stderr.write(`${line()}\n`));
  const timer = setInterval(repeat, MAX_SILENCE_MS).unref();
  return {
    print: (output) => console.log(erase + output),
    fileEnded: () => {
      ended += 1;
      if (stdout.isTTY && ended < files) stdout.write(line());
      else if (tenthOf(ended) > tenthOf(ended - 1)) console.log(line());
      else return;
      timer.refresh();
    },
  };
}
