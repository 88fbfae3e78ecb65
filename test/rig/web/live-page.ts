/** Reads and awaits what the live page shows. */
import type { Page } from "playwright-core";
import { until } from "./browser.ts";

export const server = (name: string): string => `.node[aria-label='${name}']`;

/** Waits until the first element of a selector contains a text. */
export const has = (page: Page, selector: string, text: string): Promise<void> =>
  until(
    page,
    `(document.querySelector("${selector}")?.textContent ?? "").includes(${JSON.stringify(text)})`,
  );

/** Waits until the words about a server contain a text. */
export const says = (page: Page, name: string, text: string): Promise<void> =>
  has(page, server(name), text);

/** Waits until the console's last answer contains a text. */
export const told = (page: Page, text: string): Promise<void> => has(page, ".told li", text);

/** Returns the address as the page writes it. */
export const addressOf = (play: string, atUs: number): string =>
  `at=${atUs}&play=${Buffer.from(play).toString("base64url")}`;

export const seconds = async (page: Page): Promise<number> =>
  Number.parseFloat((await page.locator("#time").textContent()) ?? "");

/** Waits until the virtual time that the page shows is above `limit` seconds. */
export const passes = (page: Page, limit: number): Promise<void> =>
  until(page, `Number.parseFloat(document.querySelector("#time").textContent) > ${limit}`);
