/** Drives the web console of a test server with Chromium. */

import puppeteer, { type Browser, type Page } from "puppeteer-core";
import { launchOptions } from "./browser.ts";
import { Program, type ProgramOptions } from "../programs/program.ts";
import { letCopiesRun } from "../copies/held_copies.ts";

export const PHONE = { width: 390, height: 780, isMobile: true, hasTouch: true };
export const DESKTOP = { width: 1280, height: 800 };
/** A generous timeout for page operations. */
const WAIT_MS_MAX = 120_000;
/** The polling interval. Puppeteer's default makes the browser render 60 frames per second. */
const POLL_MS = 20;
/** The length from which a value is pasted, because each keystroke renders the page. */
const PASTED_CHARS_MIN = 16;

/** Declared for the callbacks that run inside the page. */
declare const document: { readonly body: { readonly innerText: string } };

/** Returns a step runner for dependent steps. The first failure aborts the test. */
export function stepsOf(t: Deno.TestContext) {
  return async (name: string, fn: () => Promise<void>): Promise<void> => {
    if (!await t.step(name, fn)) throw new Error(`the rest builds on "${name}"`);
  };
}

export interface ConsoleOptions extends ProgramOptions {
  readonly browserFlags?: readonly string[];
  /** Whether Puppeteer receives an event for each request, which slows the page. */
  readonly watchesNetwork?: boolean;
  /** Whether the browser needs its PDF viewer. */
  readonly showsPdf?: boolean;
  /** The directory in which the browser keeps its storage. The default is a temporary one. */
  readonly profile?: string;
}

function launch(options: ConsoleOptions): Promise<Browser> {
  return puppeteer.launch({
    ...launchOptions(options.browserFlags, options.showsPdf),
    userDataDir: options.profile,
    networkEnabled: options.watchesNetwork ?? false,
    defaultViewport: DESKTOP,
    timeout: WAIT_MS_MAX,
  });
}

/** A server and a browser. Disposing stops both. */
export class ConsoleVisit implements AsyncDisposable {
  readonly program: Program;
  page: Page;
  /** The URL of the console. */
  readonly url: string;
  /** The errors that the page or the browser reported. */
  readonly faults: string[] = [];
  #browser: Browser;
  readonly #options: ConsoleOptions;

  static async start(options: ConsoleOptions = {}): Promise<ConsoleVisit> {
    const { flags: given = [] } = options;
    const hasPort = given.some((flag) => flag.startsWith("--console-port="));
    const flags = hasPort ? given : ["--console-port=0", ...given];
    const program = await Program.start({ ...options, flags });
    const browser = await launch(options);
    return new ConsoleVisit(program, browser, await browser.newPage(), options);
  }

  private constructor(program: Program, browser: Browser, page: Page, options: ConsoleOptions) {
    this.program = program;
    this.page = this.#watch(page);
    this.#options = options;
    this.#browser = browser;
    this.url = /^ {2}console +(\S+)$/m.exec(program.stdout)?.[1] ?? "";
  }

  /** Quits the browser, and starts it again with the same profile. This replaces `page`. */
  async reopen(): Promise<void> {
    await this.#browser.close();
    this.#browser = await launch(this.#options);
    this.page = this.#watch(await this.#browser.newPage());
  }

  #watch(page: Page): Page {
    page.setDefaultTimeout(WAIT_MS_MAX);
    page.on("pageerror", (error) => this.faults.push(String(error)));
    page.on("console", (message) => {
      // The browser logs every 4xx response, including the expected ones for unset bucket settings.
      const isRefusal = message.text().startsWith("Failed to load resource: the server responded");
      if (message.type() === "error" && !isRefusal) this.faults.push(message.text());
    });
    return page;
  }

  async signIn(
    accessKey = "minioadmin",
    secretKey = "minioadmin",
    url = this.url,
  ): Promise<void> {
    await this.page.goto(url);
    await this.fill("User name or access key", accessKey);
    await this.fill("Password or secret key", secretKey);
    await this.press("Sign in");
    // The sign-in screen has a heading too, and is shown until the session is stored.
    await this.page.waitForSelector("main:not(.sign-in) :is(h1, .empty)");
  }

  /** Navigates to a console screen by its URL fragment. */
  async open(hash: string): Promise<void> {
    await this.page.goto(`${this.url}/${hash}`);
  }

  /** Clicks a button by its accessible name. */
  async press(name: string): Promise<void> {
    await this.page.locator(`::-p-aria([name="${name}"][role="button"])`).click();
  }

  async follow(name: string): Promise<void> {
    await this.page.locator(`::-p-aria([name="${name}"][role="link"])`).click();
  }

  /** Waits until nothing on the page is being loaded or saved. */
  async idle(): Promise<void> {
    await this.page.waitForFunction(`!document.querySelector('[aria-busy="true"], .loading')`);
  }

  /** Selects the option with the given value in a labeled drop-down list. */
  async choose(label: string, value: string): Promise<void> {
    const list = await this.page.waitForSelector(`::-p-aria([name="${label}"][role="combobox"])`);
    await list?.select(value);
  }

  /** Types into a labeled field. */
  async fill(label: string, text: string): Promise<void> {
    await this.page.locator(`::-p-aria([name="${label}"])`)
      .fill(text, { typingThreshold: PASTED_CHARS_MIN });
  }

  async toggle(label: string): Promise<void> {
    await this.page.locator(`::-p-aria([name="${label}"][role="checkbox"])`).click();
  }

  /** Returns the value of a labeled field. */
  async valueOf(label: string): Promise<string> {
    const field = await this.page.waitForSelector(`::-p-aria([name="${label}"])`);
    return await field?.evaluate((field) => (field as unknown as { value: string }).value) ?? "";
  }

  /** Waits until the page contains `text`. */
  async sees(text: string): Promise<void> {
    await this.#until(text, true);
  }

  async seesNo(text: string): Promise<void> {
    await this.#until(text, false);
  }

  async #until(text: string, isThere: boolean): Promise<void> {
    using _copies = letCopiesRun();
    try {
      await this.page.waitForFunction(
        // A page that is reloading has no body yet.
        (text, isThere) => document.body?.innerText.includes(text) === isThere,
        { polling: POLL_MS },
        text,
        isThere,
      );
    } catch (cause) {
      const shown = await this.page.evaluate(() => document.body.innerText);
      const problem = `${
        isThere ? "the text never appeared" : "the text never disappeared"
      }: ${text}`;
      throw new Error(`${problem}\n${shown}\n${this.faults.join("\n")}`, { cause });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#browser.close();
    await this.program[Symbol.asyncDispose]();
  }
}
