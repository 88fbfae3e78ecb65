/** Reads S3's replies. */
import { SAXParser } from "sax";

/** The texts of all elements of that name. A reply that is not XML, or is cut off, has fewer. */
export function elementsOf(xml: Buffer | string, name: string): string[] {
  const texts: string[] = [];
  let text = "";
  const parser = new SAXParser(true);
  // S3 lists keys with characters that XML 1.0 forbids.
  parser.onerror = () => void parser.resume();
  parser.onopentag = () => (text = "");
  parser.ontext = parser.oncdata = (chunk) => (text += chunk);
  parser.onclosetag = (closed) => void (closed === name && texts.push(text));
  parser.write(xml.toString());
  return texts;
}
