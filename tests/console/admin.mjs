// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-admin.sh.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { audit } from './audit.mjs';
import {
  botella,
  button,
  dialog,
  fill,
  loggedIn,
  logIn,
  main,
  menu,
  newPage,
  next,
  open,
  row,
  run,
  runSteps,
  sees,
  stateIs,
  submit,
  tab,
  until,
  url,
} from './browser.mjs';
import { fault, SECRET, startProvider } from './provider.mjs';

const { CONSOLE_DATA: data, CONSOLE_PROVIDER: issuer, CONSOLE_H2 } = process.env;
const card = (name) => page.getByRole('region', { name });
let page, visitor;

await runSteps({
  async 'an administrator sets the provider'() {
    await startProvider(`${url}/`);
    await assert.rejects(botella('sso', 'set', issuer, 'botella'), /certificate/);
    page = await loggedIn('admin');
    await page.goto('/admin/logins');
    await button(card('Single sign-on'), 'Edit').click();
    await audit(page, 'sso-dialog');
    await submit(page, 'Save', {
      'Issuer URL': issuer,
      'Client ID': 'botella',
      'Client secret': SECRET,
      'CA certificate': fs.readFileSync(`${data}/provider.pem`, 'utf8'),
    });
    await sees(main(page), issuer);
    await audit(page, 'logins');
    await botella('grant', 'add', 'web-team@sso', 'operator', '--tag', 'web');
  },

  async "the provider's root has the role of its group, and its code works once"() {
    visitor = await newPage();
    await visitor.goto('/guests');
    await button(visitor, 'Single sign-on').waitFor();
    await audit(visitor, 'login-sso');
    await button(visitor, 'Single sign-on').click();
    await fill(visitor, { Account: 'root' });
    const [request] = await Promise.all([
      visitor.waitForRequest('**/session/sso'),
      button(visitor, 'Continue').click(),
    ]);
    await main(visitor).getByLabel('Select web1').waitFor();
    assert.equal(visitor.url(), `${url}/guests`);
    const { user, role, groups } = await (await visitor.request.get('/api/v1/session')).json();
    assert.deepEqual([user, role], ['root@sso', 'none']);
    assert.deepEqual(groups, ['web-team@sso', 'user%3aadmin@sso']);
    const post = async (name, args) =>
      (await visitor.request.post(`/api/v1/session/${name}`, { data: args })).json();
    const used = request.postDataJSON();
    assert.match((await post('sso', used)).error.message, /has been used/);
    const { ticket, url: link } = await post('sso_begin', { redirect_uri: used.redirect_uri });
    assert.match((await post('sso', { ...used, ticket })).error.message, /not begun/);
    const state = new URL(link).searchParams.get('state');
    assert.match((await post('sso', { ...used, ticket, state })).error.message, /invalid_grant/);
    await menu(visitor, 'root@sso', 'Log out');
    await visitor.context().clearCookies();
  },

  async 'a wrong ID token is refused'() {
    for (const [claims, refusal, foreign] of [
      [{ iss: 'https://other.example' }, 'another issuer'],
      [{ aud: 'other' }, 'another audience'],
      [{ nonce: 'other' }, 'another login'],
      [{ exp: 1 }, 'has expired'],
      [{ sub: 'other' }, 'another user'],
      [{}, 'signature', true],
    ]) {
      Object.assign(fault, { claims, foreign });
      await button(visitor, 'Single sign-on').click();
      await fill(visitor, { Account: 'root' });
      await button(visitor, 'Continue').click();
      await sees(visitor, refusal);
      assert.equal((await visitor.request.get('/api/v1/session')).status(), 401);
      await visitor.context().clearCookies();
    }
    await visitor.close();
  },

  async 'a required second factor is set up with an invitation'() {
    await button(card('Second factor'), 'Invite a user').click();
    await dialog(page).getByRole('textbox').fill('admin');
    await button(dialog(page), 'Review').click();
    await button(dialog(page), 'Run').click();
    const code = dialog(page).getByText(/^[\w-]{40,}$/);
    const invitation = await code.innerText();
    await page.keyboard.press('Escape');
    await botella('otp', 'require', 'on');
    await logIn(page, 'admin');
    await sees(page, 'valid invitation');
    await fill(page, { Invitation: invitation });
    await logIn(page, 'admin');
    const key = await page.locator('code').innerText();
    await audit(page, 'otp-enroll');
    await fill(page, { 'One-time code': (await run('oathtool --totp --base32', key)).trim() });
    await button(page, 'Log in').click();
    const [recovery] = (await page.locator('pre').innerText()).split('\n');
    await audit(page, 'otp-recovery');
    await button(page, 'I have saved them').click();
    await menu(page, 'admin', 'Log out');
    await logIn(page, 'admin');
    await fill(page, { 'One-time code': recovery });
    await button(page, 'Log in').click();
    await row(card('Second factor'), 'admin')
      .getByRole('cell', { name: '9', exact: true })
      .waitFor();
  },

  async 'a named target is tested, and a job uses it'() {
    fs.mkdirSync(`${data}/nas`);
    await page.goto('/backups/targets');
    await button(page, 'New target').click();
    await fill(page, { Name: 'nas', URL: 'sftp://nas/backup' });
    await audit(page, 'target-dialog');
    await submit(page, 'Save and test', {
      URL: `${data}/nas`,
      'Encryption passphrase': 'twelve or more',
      'Repeat the passphrase': 'twelve or more',
    });
    await sees(page, 'nas can be written and read by: h1, h2');
    await page.reload();
    await row(main(page), 'nas').waitFor();
    await audit(page, 'targets');
    await tab(page, 'Jobs');
    await button(page, 'New job').click();
    await next(page, { Name: 'nightly' });
    await next(page, { 'Backup target': `${data}/nosuch` });
    await next(page);
    await button(dialog(page), 'Save').click();
    await sees(dialog(page).getByRole('alert'), 'nosuch');
    await dialog(page).getByRole('button', { name: 'Backup target' }).click();
    await next(page, { 'Backup target': 'nas', 'Back up the cluster configuration.*': true });
    await next(page);
    await submit(page, 'Save');
    assert.equal((await botella('job', 'show', 'nightly')).settings['cluster-config'], 'yes');
    await botella('job', 'run', 'nightly');
  },

  async 'a guest is found by its MAC address and UUID, and shows its backup and latency'() {
    const { nics, uuid } = await botella('show', 'web1');
    for (const search of [nics[0].mac, uuid]) {
      await page.goto('/');
      await page.getByLabel('Search the inventory').fill(search);
      await page.keyboard.press('Enter');
      await page.getByRole('heading', { level: 1, name: 'web1' }).waitFor();
    }
    await card('Protection').locator('[data-tone=good]').waitFor();
    await open(page, 'fast');
    await tab(page, 'Charts');
    await card('Disk latency').locator('canvas').waitFor();
    await audit(page, 'volume-charts');
  },

  async 'a setting that prevents failover warns, and the guest that stays down is red'() {
    await open(page, 'web2');
    await button(page, 'Edit').click();
    await audit(page, 'guest-settings');
    await submit(page, 'Save', { 'Restart only on these hosts': 'h2', 'Boot order': 'cdrom,disk' });
    await sees(page, 'it stays down');
    await until('the order is pending', async () =>
      (await botella('show', 'web2')).pending?.some(({ key }) => key === 'boot.order'),
    );
    for (const pid of CONSOLE_H2.split(' ')) process.kill(Number(pid), 'SIGKILL');
    await page.reload();
    await stateIs(page, 'Down, should be running');
    await sees(card('Alarms'), 'is down');
    await audit(page, 'guest-down');
    for (const path of ['guests', 'failover/timelines']) {
      await page.goto(`/${path}`);
      await sees(main(page), 'no host of its failover.hosts');
      await audit(page, `down-${path.split('/')[0]}`);
    }
  },

  async 'its alarm is acknowledged, and links to a runbook'() {
    await page.getByRole('link', { name: /not acknowledged/ }).click();
    await button(card('A guest is not running'), 'Acknowledge').click();
    await submit(page, 'Acknowledge', { Comment: '<b>ticket 7</b>' });
    await sees(card('A guest is not running'), /Acknowledged by admin.*<b>ticket 7/);
    const silent = card('A host does not respond');
    await silent.getByRole('link', { name: 'h2' }).first().waitFor();
    assert.equal(await silent.getByRole('link', { name: 'h1' }).count(), 0);
    await audit(page, 'alarms');
    const runbook = await card('A guest is not running')
      .getByRole('link', { name: 'Runbook' })
      .getAttribute('href');
    await page.setViewportSize({ width: 390, height: 800 });
    await page.goto('/');
    await card('Alarms').waitFor();
    await page.screenshot({ path: `${process.env.CONSOLE_SHOTS}/phone.png` });
    await page.goto(runbook);
    await sees(page.locator(':target'), 'A guest does not run');
  },
});
