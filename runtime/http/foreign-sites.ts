/**
 * Keeps web pages away from Rutile's HTTP servers. A browser sends requests for any page that it
 * shows, also to loopback, and with the user's client certificate. There are two ways in:
 *
 * 1. A page of another site sends the request. `Sec-Fetch-Site` shows that, or `Origin` where the
 *    browser omits the former. Both are absent only from a GET whose reply the page cannot read.
 * 2. A site points its own name at this machine (DNS rebinding), and is then of the same origin.
 *    `Host` shows that. With TLS, the browser refuses the node's certificate for that name.
 *
 * A link from a wiki or an alert may open a page for people, because that changes nothing, and the
 * linking site cannot read it. Other programs are never refused, whichever name they use.
 */
import type { IncomingHttpHeaders } from "node:http";
import { isIP, type Socket } from "node:net";
import { hostname } from "node:os";
import { isLoopback } from "../network/address.ts";

export interface Arrival {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly socket: Pick<Socket, "localAddress">;
}

/** The dashboard, the simulator's page, and the metrics, to which Prometheus's targets link. */
const LINKED_PAGES = /^\/(dashboard\/?|index\.html|metrics)?(\?|$)/;

/** Why the request is refused, if it is. `ownNames` are the advertised host names. */
export function foreignSiteProblem(
  request: Arrival,
  ownNames: readonly string[] = [],
): string | undefined {
  const { headers, socket } = request;
  if (isFromAnotherSite(headers) && !followsLink(request))
    return "a request from another site is refused: enter this address in the browser's address bar";
  if ("encrypted" in socket || !isBrowser(headers)) return undefined;
  if (!isLoopback(socket.localAddress ?? "")) return undefined;
  const host = urlOf(`http://${headers.host}`)?.hostname.replace(/^\[(.*)\]$/, "$1") ?? "";
  const isOwn = (name: string): boolean => name.toLowerCase() === host;
  if (isIP(host) !== 0 || /(^|\.)localhost\.?$/.test(host)) return undefined;
  if (ownNames.some(isOwn) || isOwn(hostname())) return undefined;
  return "a browser's request for a foreign host name is refused: use localhost or 127.0.0.1. A reverse proxy must send one of them as Host";
}

const urlOf = (text: string): URL | undefined => (URL.canParse(text) ? new URL(text) : undefined);

/** Another port of the same host is another site too. */
function isFromAnotherSite(headers: IncomingHttpHeaders): boolean {
  const { "sec-fetch-site": site, origin, host } = headers;
  if (site !== undefined) return site !== "same-origin" && site !== "none";
  return origin !== undefined && urlOf(origin)?.host !== host?.toLowerCase();
}

/** A frame has another destination. */
const followsLink = ({ method, url = "", headers }: Arrival): boolean =>
  method === "GET" && headers["sec-fetch-dest"] === "document" && LINKED_PAGES.test(url);

/**
 * A page can change `User-Agent` in some browsers, but cannot remove `Accept-Language`. Node's
 * `fetch` sends that too, but also `Sec-Fetch-Mode` alone, which no browser does.
 */
const isBrowser = (headers: IncomingHttpHeaders): boolean =>
  headers["user-agent"]?.startsWith("Mozilla/") === true ||
  "origin" in headers ||
  "sec-fetch-site" in headers ||
  ("accept-language" in headers && !("sec-fetch-mode" in headers));
