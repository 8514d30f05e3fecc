// SPDX-License-Identifier: GPL-2.0-or-later
// Checks what is on the screen in both themes, with axe-core and for overflow.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { until } from './browser.mjs';

const { CONSOLE_WORK, CONSOLE_SHOTS } = process.env;
const AXE = fs.readFileSync(`${CONSOLE_WORK}/node_modules/axe-core/axe.min.js`, 'utf8');

/** Runs in the page.  The frame is the same everywhere, so it is examined with the overview. */
async function examine(options) {
  const page =
    location.pathname === '/' ? document.documentElement : document.querySelector('main');
  const root = location.pathname.startsWith('/manual/')
    ? document.documentElement // its search is a dialog even while closed
    : (document.querySelector('[role=dialog], [role=menu]') ?? page);
  const include = [root, ...document.querySelectorAll('.mantine-Notification-root')];
  const { violations } = await window.axe.run(include, { resultTypes: ['violations'], ...options });
  const wide = [
    document.documentElement,
    ...document.querySelectorAll('main, header nav, [role=dialog]'),
  ];
  return [
    ...violations.flatMap(({ id, nodes }) =>
      nodes.slice(0, 3).map(({ html, any }) => {
        const element = html.replace(/ (class|style|id|aria-(labelledby|controls))="[^"]*"/g, '');
        return `${id}: ${element.slice(0, 110)} ${any[0]?.message.slice(0, 130) ?? ''}`;
      }),
    ),
    ...(root.role === 'dialog' && !root.contains(document.activeElement) ? ['no focus'] : []),
    ...wide
      .filter((one) => one.scrollWidth > one.clientWidth + 1)
      .map((one) => `${one.tagName} scrolls sideways`),
  ];
}

export const hasLoaded = (page, name) =>
  until(`${name} has loaded`, async () => (await page.locator('[aria-busy]').count()) === 0);

/** Saves NAME-dark.png and NAME-light.png.  Only the colors differ between the themes. */
export async function faultsOf(page, name) {
  const faults = [];
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(AXE);
  await page.mouse.move(0, 0);
  for (const [colorScheme, options] of [
    ['dark', { runOnly: ['color-contrast', 'link-in-text-block'] }],
    ['light', {}],
  ]) {
    await page.emulateMedia({ colorScheme });
    if (page.url().includes('/manual/'))
      await page
        .locator(`input[data-md-color-media*=${colorScheme}]`)
        .first()
        .dispatchEvent('click');
    const manual = `body[data-md-color-scheme=${colorScheme === 'dark' ? 'slate' : 'default'}]`;
    await page.locator(`html[data-mantine-color-scheme=${colorScheme}], ${manual}`).waitFor();
    const path = `${CONSOLE_SHOTS}/${name}-${colorScheme}.png`;
    await page.screenshot({ path, animations: 'disabled' });
    for (const one of await page.evaluate(examine, options)) faults.push(`${colorScheme}: ${one}`);
  }
  return faults;
}

/** For a state that the walk cannot reach, as it changes nothing. */
export async function audit(page, name) {
  await hasLoaded(page, name);
  assert.deepEqual(await faultsOf(page, name), [], name);
  assert.equal(await page.getByText(/could not be loaded|No se ha podido cargar/).count(), 0, name);
}
