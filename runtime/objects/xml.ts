/** Reads S3's replies. */
import { SAXParser } from "sax";

/** The texts of all elements of that name. A reply that is not XML, or is cut off, has fewer. */
export function elementsOf(xml: Buffer | string, name: string): string[] {
  const texts: string[] = [];
  let text = "";
  const parser = new SAXParser(true);
  const handlers: Partial<typeof parser> = {
    // S3 lists keys with characters that XML 1.0 forbids.
    onerror: () => void parser.resume(),
    onopentag: () => (text = ""),
    ontext: (chunk) => (text += chunk),
    oncdata: (chunk) => (text += chunk),
    onclosetag: (closed) => {
      if (closed === name) texts.push(text);
    },
  };
  Object.assign(parser, handlers).write(xml.toString());
  return texts;
}
