/** Fills in the sign-in form of a console. */

import type { Page } from "puppeteer-core";
import type { Credentials } from "../../tests/contract/http_store/signer.ts";

export async function signIn(page: Page, { accessKey, secretKey }: Credentials): Promise<void> {
  await page.locator("input").fill(accessKey);
  await page.locator("[type=password]").fill(secretKey);
  await page.keyboard.press("Enter");
}
