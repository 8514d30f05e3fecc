// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-site-page.sh in the browser.
import assert from 'node:assert/strict';
import { audit } from './audit.mjs';
import {
  botella,
  button,
  dialog,
  field,
  fill,
  loggedIn,
  main,
  row,
  runSteps,
  section,
  sees,
  submit,
  tab,
  until,
} from './browser.mjs';

const far = (...args) => botella(...args, '--root', `${process.env.CONSOLE_DATA}/far`);
const has = async (site) => (await site('list')).some((guest) => guest.name === 'shop');
const settings = async () => (await botella('site', 'ls')).sites[0].settings;
const TAKEOVER = 'Give up a guest here when that site has failed it over';
let page;

const audited = new Set();
async function auditOnce(tool) {
  await dialog(page).waitFor();
  if (!audited.has(tool)) await audit(page, `site-${tool.toLowerCase().replaceAll(' ', '-')}`);
  audited.add(tool);
}

async function act(tool, action, values) {
  await button(main(page), tool).click();
  await auditOnce(tool);
  await submit(page, action, values);
}

/** For a command that shows its report. */
async function report(text) {
  await sees(dialog(page), text);
  await button(dialog(page), 'Close').click();
}
async function recover(tool, values, text = 'Completed') {
  await button(main(page), tool).click();
  await auditOnce(tool);
  await fill(page, values);
  await button(dialog(page), tool).click();
  await report(text);
}
const points = async () => (await botella('site', 'replicas', 'far', 'shop')).replicas[0].points;

await runSteps({
  async 'two sites are paired'() {
    page = await loggedIn('admin');
    await section(page, 'Backups');
    await tab(page, 'Second site');
    await sees(page, 'No site is paired');
    const { token } = await far('site', 'invite', 'main');
    await act('Pair with a site', 'Pair', { 'Name of the other site': 'far', Token: token });
    await button(main(page), 'Edit').click();
    await audit(page, 'site-settings');
    await submit(page, 'Save', { 'Keep earlier points for': '48h', [TAKEOVER]: false });
    const before = await settings();
    assert.deepEqual([before.keep, before.takeover], ['48h', 'no']);
    assert.notEqual(before.switchover, 'yes');
  },

  async 'a switch shows any spelling of its setting'() {
    await botella('site', 'set', 'far', 'takeover=on');
    const before = await settings();
    await page.reload();
    await button(main(page), 'Edit').click();
    assert.ok(await field(page, TAKEOVER).isChecked());
    await submit(page, 'Save');
    assert.deepEqual(await settings(), before);
  },

  async 'a guest is protected'() {
    await act('Protect guests', 'Protect', { Guests: 'shop', Objective: '5s' });
    await sees(row(page, 'shop'), 'Up to date');
    await act('Replicate', 'Replicate', { Guest: 'shop' });
    await until('the cycle', async () => {
      const { tasks } = await botella('tasks');
      return tasks.some(({ call, state }) => call === 'site.sync' && state === 'done');
    });
  },

  async 'it is switched over, and its replica has points'() {
    await recover('Switch over', { Guests: 'shop' });
    await until('the guest at the other site', () => has(far));
    await button(row(page, 'fast'), 'Points').click();
    await sees(dialog(page), /^\d{4}-.*Z-[0-9a-f]{6}$/);
    await button(dialog(page), 'Close').click();
    await sees(main(page), 'Guest shop');
    await audit(page, 'sites');
  },

  async 'a test that fails has a report, which can be opened again'() {
    const values = { Guests: 'shop', 'Text on the console': 'never', 'Time limit': '1s' };
    await recover('Test', values, 'shop-test');
    await button(row(page, 'Failed'), 'Report').click();
    await sees(dialog(page), 'did not boot');
    await audit(page, 'site-report');
    await report('shop-test');
  },

  async 'it is failed over, and sent back'() {
    await recover('Fail over', { Guests: 'shop' });
    await until('the guest here', () => has(botella));
    await until('the other site to give way', async () => !(await has(far)));
    await recover('Switch over', { Guests: 'shop' });
    await until('the guest at the other site', () => has(far));
  },

  async 'a failover is undone, and a point and the replica are deleted'() {
    await far('site', 'unprotect', 'main', 'shop');
    await recover('Fail over', { Guests: 'shop' });
    await recover('Demote', { Guests: 'shop' });
    const oldest = (await points()).at(-1).point;
    await button(row(page, 'fast'), 'Points').click();
    await button(row(page, oldest).first(), 'Delete').click();
    await button(dialog(page), 'Delete').click();
    await report('Completed');
    await until('the point to go', async () => (await points()).at(-1).point !== oldest);
    await button(row(page, 'fast'), 'Delete').click();
    await button(dialog(page), 'Delete').click();
    await report('Completed');
    await sees(page, 'No replicas received from');
  },

  async 'an invitation shows its token, and a pairing ends'() {
    await act('Unpair', 'Unpair');
    await button(main(page), 'Invite a site').click();
    await field(dialog(page), 'Zone').waitFor();
    await fill(page, { 'Name of the other site': 'third' });
    await button(dialog(page), 'Create').click();
    await sees(dialog(page), 'botella-site1/');
    await button(dialog(page), 'Copy the token').waitFor();
    await audit(page, 'site-token');
  },
});
