// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-vsphere-wizard.sh.
import { audit } from './audit.mjs';
import { button, dialog, fill, loggedIn, next, runSteps, sees } from './browser.mjs';

let page;
let fingerprint;

async function begin(values) {
  await page.goto('/');
  await button(page, 'New').first().click();
  await page.getByRole('menuitem', { name: 'Move from vSphere' }).click();
  await fill(page, { 'vCenter or ESXi host': process.env.VSPHERE, ...values });
}

async function runBatch(action) {
  await fill(page, { 'SHA-256 fingerprint': fingerprint, Action: action });
  await button(dialog(page), 'Connect').click();
  await sees(dialog(page), 'it has a vTPM');
  await audit(page, 'vsphere-guests');
  await next(page, { erp: true });
  await next(page, { 'Network for DC0_DVPG0': 'br0' });
  await sees(dialog(page), 'nic.0.slot=192');
  await sees(dialog(page), 'disk0.img comes by HTTPS');
  await sees(dialog(page), 'Expected downtime');
  await button(dialog(page), action).click();
  await sees(dialog(page), 'The batch is done');
}

await runSteps({
  async 'an unknown certificate is refused with its fingerprint'() {
    page = await loggedIn('admin');
    await begin({ User: 'mover@vsphere.local', Password: 'p<&>"ß s' });
    await button(dialog(page), 'Connect').click();
    await sees(dialog(page), 'add ca-file');
    await audit(page, 'vsphere-login');
    [fingerprint] = /(\w\w:){31}\w\w/.exec(await dialog(page).innerText());
  },

  async 'a warm copy shows the expected downtime'() {
    await runBatch('Copy while they run');
    await sees(dialog(page), 'Expected downtime');
    await audit(page, 'vsphere-done');
  },

  async 'the cutover uses the stored login'() {
    await begin({});
    await runBatch('Shut down there and start here');
    await sees(dialog(page), 'has not answered');
  },
});
