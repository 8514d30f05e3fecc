// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-balance-page.sh.
import assert from 'node:assert/strict';
import { audit } from './audit.mjs';
import {
  botella,
  button,
  dialog,
  fill,
  loggedIn,
  main,
  open,
  row,
  runSteps,
  sees,
  submit,
  tab,
} from './browser.mjs';

const plan = async () => (await botella('balance', 'plan', 'intranet')).zones[0];
let page;

await runSteps({
  async 'the plan gives its reasons'() {
    page = await loggedIn('admin');
    await open(page, 'intranet');
    await tab(page, 'Load balancing');
    await sees(row(main(page), 'web2'), 'It must be apart from web1.');
    await audit(page, 'balance-plan');
  },

  async 'a viewer sees it in Spanish, and can change nothing'() {
    await botella('grant', 'add', 'user:alice', 'viewer', '--zone', 'intranet');
    const other = await loggedIn('alice');
    await other.evaluate(() => localStorage.setItem('botella-language', 'es'));
    await other.goto('/zones/intranet/balancing');
    await sees(row(main(other), 'web2'), 'Debe estar separada de web1.');
    for (const name of ['Cambiar el modo', 'Aplicar el plan'])
      assert.equal(await button(other, name).count(), 0);
    await audit(other, 'balance-viewer');
    await other.close();
  },

  async 'the mode is changed'() {
    await button(page, 'Change mode').click();
    await fill(page, { Mode: 'advise', 'Load is averaged over': '1s' });
    await button(dialog(page), 'Save').click();
    await sees(dialog(page), 'from 10s to 1h');
    await submit(page, 'Save', { 'Load is averaged over': '2min' });
    await sees(main(page), 'An alarm is raised while migrations are recommended.');
    const { mode, window_ms: window } = await plan();
    assert.deepEqual([mode, window], ['advise', 120_000]);
  },

  async 'the plan is applied'() {
    await button(page, 'Apply the plan').click();
    await button(dialog(page), 'Apply').click();
    await sees(dialog(page), 'The plan was applied');
    await sees(row(dialog(page), 'web2'), 'h2');
    await audit(page, 'balance-applied');
    await submit(page, 'Close');
    await sees(main(page), 'No migration is recommended');
    assert.equal((await botella('show', 'web2')).host, 'h2');
  },
});
