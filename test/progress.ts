/** Shows how many test files have ended: in one line on a terminal, and otherwise at each tenth. */

export interface Progress {
  readonly print: (output: string) => void;
  readonly fileEnded: () => void;
}

export function showProgress(files: number): Progress {
  const { stdout } = process;
  const erase = stdout.isTTY ? "\r\x1b[K" : "";
  const tenthOf = (count: number): number => Math.floor((10 * count) / files);
  let ended = 0;
  return {
    print: (output) => console.log(erase + output),
    fileEnded: () => {
      ended += 1;
      const line = `${erase}${ended} of ${files} files, ${Math.round(process.uptime())} s`;
      if (stdout.isTTY && ended < files) stdout.write(line);
      else if (tenthOf(ended) > tenthOf(ended - 1)) console.log(line);
    },
  };
}
