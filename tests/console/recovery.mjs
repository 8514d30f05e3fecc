// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-recovery-page.sh.
import assert from 'node:assert/strict';
import { audit } from './audit.mjs';
import {
  botella,
  button,
  dialog,
  loggedIn,
  main,
  next,
  row,
  runSteps,
  sees,
  submit,
} from './browser.mjs';

let page;

await runSteps({
  async 'each guest shows its gaps'() {
    page = await loggedIn('admin');
    await page.goto('/backups/recovery');
    await sees(main(page), '0 of 3 guests have no gap.');
    await sees(row(main(page), 'web1'), 'its last backup drill has not passed');
    await sees(row(main(page), 'web2'), 'no job backs it up');
    await audit(page, 'recovery');
  },

  async 'a drill shows its reason and its screenshot'() {
    await row(main(page), 'web1').getByRole('button').click();
    await sees(dialog(page), 'neither an agent nor a usual port has responded');
    const image = dialog(page).getByRole('img', { name: 'Its last screen' });
    assert.ok(await image.evaluate((one) => one.decode().then(() => one.naturalWidth > 0)));
    await audit(page, 'recovery-evidence');
    await page.keyboard.press('Escape');
  },

  async 'drills are scheduled'() {
    await button(page, 'Schedule drills').click();
    await next(page, { Name: 'proof' });
    await next(page, { 'Time for each run': '1h' });
    await next(page);
    await submit(page, 'Save');
    const { settings } = await botella('job', 'show', 'proof');
    assert.deepEqual([settings.drill, settings.from, settings.budget], ['backup', 'nas', '1h']);
  },
});
