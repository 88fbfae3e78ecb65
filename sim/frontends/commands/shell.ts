/** Quotes `text` as one word of a POSIX shell command, if it needs quoting. */
export const shellWord = (text: string): string =>
  /^[\w./:@+,=-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
