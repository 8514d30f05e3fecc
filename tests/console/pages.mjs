// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-pages.sh.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import {
  botella,
  button,
  dialog,
  field,
  fill,
  loggedIn,
  main,
  menu,
  newPage,
  next,
  open,
  row,
  runSteps,
  section,
  sees,
  shot,
  stateIs,
  submit,
  tab,
  until,
} from './browser.mjs';

const data = process.env.CONSOLE_DATA;
const guest = (name) => botella('show', name);
let page;

/** Presses a dialog's button, and closes the dialog when its task has succeeded. */
async function finish(action, success) {
  await button(dialog(page), action).last().click();
  await dialog(page).getByText(success, { exact: true }).waitFor();
  await submit(page, 'Close');
}

async function visitTabs(name) {
  await page.getByRole('tab').first().waitFor();
  for (const label of await page.getByRole('tab').allInnerTexts()) {
    await tab(page, label);
    if (/Screen|Serial/.test(label)) await sees(page, 'Connected to');
    if (label === 'Charts') await page.locator('.uplot').first().waitFor();
    await shot(page, `${name}-${label.toLowerCase().replaceAll(' ', '-')}`);
  }
}

await runSteps({
  async 'login and overview'() {
    page = await newPage();
    await page.goto('/');
    await button(page, 'Log in').waitFor();
    await shot(page, 'login');
    await page.close();
    page = await loggedIn('admin');
    await sees(main(page), 'no corosync');
  },

  async 'the tree by keyboard'() {
    await page.keyboard.press('/');
    await page.locator('#search:focus').pressSequentially('production');
    for (const key of ['ArrowDown', 'End', 'Enter']) await page.keyboard.press(key);
    await page.getByRole('heading', { name: 'db1' }).waitFor();
    await page.keyboard.press('Shift+F10');
    await page.getByRole('menuitem', { name: 'Pause' }).waitFor();
    await shot(page, 'tree-menu');
    await page.getByRole('menuitem', { name: 'Pause' }).press('Enter');
    await stateIs(page, 'Paused');
    await button(page, 'Resume').click();
    await stateIs(page, 'Running');
    await page.keyboard.press('Alt+2');
    await page.getByRole('heading', { name: 'Guests' }).waitFor();
  },

  async 'ISO upload'() {
    await open(page, 'fast');
    await tab(page, 'ISO images');
    await button(page, 'Upload').click();
    // Empty, but for the signature of ISO 9660.
    const buffer = Buffer.alloc(1 << 20);
    buffer.write('\x01CD001', 32768);
    await page
      .locator('input[type=file]')
      .setInputFiles({ name: 'setup.iso', mimeType: 'application/octet-stream', buffer });
    await shot(page, 'upload');
    await submit(page, 'Upload');
    await sees(row(main(page), 'setup.iso'), '1 MiB');
  },

  async 'the wizard that creates a guest'() {
    await menu(page, 'New', 'Create guest');
    await next(page, { Name: 'web1' });
    await sees(dialog(page), 'exists already');
    await shot(page, 'create');
    await next(page, { Name: 'mail.1', Tags: 'mail' });
    await next(page, { 'ISO image': 'setup.iso' });
    await next(page, { Memory: '64M', Disk: '1G', Network: 'br9', 'Start it now': true });
    await sees(dialog(page), 'No host has a network or bridge of this name.');
    await button(dialog(page), 'Create').click();
    await sees(dialog(page), 'was removed again');
    assert.ok((await botella('list')).every(({ name }) => name !== 'mail.1'));
    await button(dialog(page), 'Back').click();
    await button(dialog(page), 'Back').click();
    await next(page, { Network: 'br0', 'Start it now': false });
    await shot(page, 'create-review');
    await submit(page, 'Create');
    await stateIs(page, 'Stopped');
    const { cpus, memory_bytes: memory, tags, disks } = await guest('mail.1');
    assert.deepEqual([cpus, memory, tags, disks[0].size_bytes], [2, 64 << 20, 'mail', 1 << 30]);
    await page.reload();
  },

  async 'a new Windows guest gets the time zone of the browser'() {
    const other = await loggedIn('admin', { timezoneId: 'Asia/Kolkata' });
    await menu(other, 'New', 'Create guest');
    await next(other, { Name: 'desk' });
    await next(other, { 'Operating system': 'windows-10' });
    await next(other, { Disk: '' });
    await sees(dialog(other), '+05:30');
    await submit(other, 'Create');
    await stateIs(other, 'Stopped');
    await tab(other, 'Hardware');
    await button(other, 'guest.conf').click();
    assert.match(await field(other, 'guest.conf').inputValue(), /^rtc.offset = \+05:30$/m);
    await other.context().close();
    await botella('delete', 'desk', '--purge', '--yes');
  },

  async 'settings and hardware'() {
    await button(page, 'Edit').click();
    await submit(page, 'Save', { Description: 'Mail #1', 'Restart after a host failure': false });
    await sees(main(page), 'Mail #1');
    assert.equal((await guest('mail.1')).failover.restart, false);
    await tab(page, 'Hardware');
    await sees(main(page), 'setup.iso');
    await button(page, 'Add disk').click();
    await submit(page, 'Add', { Size: '32M' });
    await button(row(main(page), 'disk1.img'), 'Grow disk').click();
    await submit(page, 'Grow disk', { Size: '+16M' });
    await sees(main(page), '48 MiB');
    await button(page, 'Edit adapter').click();
    await submit(page, 'Save', { Link: 'down' });
    await sees(main(page), 'Disconnected');
    await button(page, 'CPU and memory').click();
    await submit(page, 'Save', { Memory: '96M' });
    await sees(main(page), '96 MiB');
    await button(page, 'guest.conf').click();
    const text = await dialog(page).getByRole('textbox').inputValue();
    await fill(page, { 'guest.conf': `${text}colour = red\n` });
    await button(dialog(page), 'Save').click();
    await sees(dialog(page).getByRole('alert'), 'colour');
    await shot(page, 'editor');
    await submit(page, 'Save', { 'guest.conf': `${text}firmware = uefi\n` });
    await sees(main(page), 'uefi');
  },

  async 'the definition of a running guest'() {
    await open(page, 'web1');
    for (const restart of [false, true]) {
      await button(page, 'Edit').click();
      const description = `Restart: ${restart}`;
      await submit(page, 'Save', {
        Description: description,
        'Restart after a host failure': restart,
      });
      await sees(main(page), description);
      assert.equal((await guest('web1')).failover.restart, restart);
    }
    await botella('set', 'web1', 'memory=64M');
    await sees(main(page), 'At the next start: 64M');
    await tab(page, 'Hardware');
    await button(page, 'CPU and memory').click();
    assert.equal(await field(page, 'Memory').inputValue(), '64M');
    await submit(page, 'Cancel');
    await open(page, 'mail.1');
  },

  async 'snapshot, clone, rename and delete'() {
    await tab(page, 'Snapshots');
    await button(page, 'Take snapshot').click();
    await submit(page, 'Take snapshot', { Name: 'before' });
    await button(row(main(page), 'before'), 'Revert').click();
    await submit(page, 'Revert');
    await row(page, 'Revert').filter({ hasText: 'Completed' }).waitFor();
    await button(row(main(page), 'before'), 'Clone').click();
    await submit(page, 'Clone', { Name: 'copy' });
    await open(page, 'copy');
    await menu(page, 'Actions', 'Rename');
    await submit(page, 'Rename', { Name: 'spare' });
    await page.getByRole('heading', { name: 'spare' }).waitFor();
    await menu(page, 'Actions', 'Delete');
    await submit(page, 'Delete');
    assert.ok((await botella('list')).every(({ name }) => !['copy', 'spare'].includes(name)));
  },

  async 'recycle bin'() {
    await open(page, 'fast');
    await tab(page, 'Recycle bin');
    await button(row(main(page), 'spare'), 'Undelete').click();
    await submit(page, 'Undelete', { Name: 'back' });
    await open(page, 'back');
    await menu(page, 'Actions', 'Delete');
    await submit(page, 'Delete');
    await open(page, 'fast');
    await tab(page, 'Recycle bin');
    await button(row(main(page), 'back'), 'Delete permanently').click();
    await submit(page, 'Delete permanently');
    await sees(main(page), 'No deleted guests');
  },

  async import() {
    fs.copyFileSync(`${data}/echo.img`, `${data}/old.img`);
    fs.truncateSync(`${data}/old.img`, 1 << 20);
    await menu(page, 'New', 'Import');
    await next(page, { 'Path on host h1': `${data}/old.img` });
    await next(page, { Name: 'old', Memory: '32M' });
    await sees(dialog(page), 'disk.0');
    await shot(page, 'import');
    await finish('Import', 'Imported');
    assert.equal((await guest('old')).disks[0].size_bytes, 1 << 20);
  },

  async 'bulk actions'() {
    await section(page, 'Guests');
    for (const name of ['web1', 'web2', 'old']) await page.getByLabel(`Select ${name}`).check();
    await shot(page, 'guests');
    await button(main(page), 'Start').click();
    for (const name of ['web2', 'old']) await sees(row(main(page), name), 'Running');
    await page.getByLabel('Select web1').uncheck();
    await menu(page, 'Actions', 'Power off');
    await submit(page, 'Power off');
    for (const name of ['web2', 'old']) await sees(row(main(page), name), 'Stopped');
    assert.equal((await guest('web1')).state, 'running');
  },

  async 'a task is cancelled in the task pane'() {
    // QEMU 10 exceeds so low a limit, and would copy a small guest in three seconds.
    await botella('set', 'web2', 'migrate.bandwidth=1K', 'memory=2G');
    await botella('start', 'web2');
    await open(page, 'web2');
    await button(page, 'Migrate').click();
    await sees(dialog(page), 'Downtime');
    await shot(page, 'migrate');
    await button(dialog(page), 'Migrate').click();
    await button(dialog(page), 'Cancel task').waitFor();
    await shot(page, 'migrate-progress');
    await submit(page, 'Continue in background');
    await button(row(page, 'In progress'), 'Cancel').click();
    await row(page, 'Cancelled').waitFor();
    assert.equal((await guest('web2')).host, 'h1');
    await botella('stop', 'web2');
  },

  async 'maintenance, and the reason against that host'() {
    await open(page, 'h2');
    await button(page, 'Enter maintenance').click();
    await sees(row(dialog(page), 'db1'), 'h1');
    await shot(page, 'maintenance');
    await finish('Enter maintenance', 'h2 is in maintenance');
    assert.equal((await guest('db1')).host, 'h1');
    await open(page, 'db1');
    await button(page, 'Migrate').click();
    await sees(dialog(page).locator('.choice'), /maintenance/i);
    assert.ok(await dialog(page).getByRole('radio').isDisabled());
    await shot(page, 'migrate-refused');
    await submit(page, 'Cancel');
    await open(page, 'h2');
    await button(page, 'Exit maintenance').click();
    await stateIs(page, 'Online');
  },

  async 'a backup job'() {
    fs.mkdirSync(`${data}/backups`);
    await section(page, 'Backups');
    await shot(page, 'backups-empty');
    await button(page, 'New job').click();
    await next(page, { Name: 'nightly' });
    await next(page, { 'Backup target': `${data}/backups` });
    await next(page, { Schedule: 'manual' });
    await submit(page, 'Save');
    await button(page, 'Edit').click();
    await next(page, { Selection: 'tag', Tag: 'web' });
    await next(page);
    await next(page);
    await submit(page, 'Save');
    await sees(main(page), 'Tag web');
    await button(page, 'Run now').click();
    await sees(row(main(page), 'nightly'), 'Succeeded');
    await button(page, 'nightly').click();
    await shot(page, 'backups-runs');
    await page.keyboard.press('Escape');

    await button(page, 'Edit').click();
    await next(page, { 'Except those with the tag': 'web' });
    await next(page);
    await next(page);
    await submit(page, 'Save');
    await sees(row(main(page), 'nightly'), 'the job selects none');
    await button(page, 'Run now').click();
    await sees(row(main(page), 'nightly'), 'Failed');
    await button(page, 'nightly').click();
    await sees(dialog(page), 'no guest matches');
    await page.keyboard.press('Escape');
    await botella('job', 'set', 'nightly', 'exclude-tag=');
    await botella('job', 'run', 'nightly');

    await open(page, 'db1');
    await menu(page, 'Actions', 'Back up');
    await finish('Back up', 'Backed up');
  },

  async 'rights, tokens and networks'() {
    await section(page, 'Administration');
    await button(page, 'Grant role').click();
    await fill(page, { Group: 'auditors' });
    await sees(dialog(page), 'does not know auditors');
    await submit(page, 'Grant role', { 'Applies to': 'guest', Name: 'db1' });
    await button(row(main(page), 'auditors'), 'Revoke').click();
    await submit(page, 'Revoke');
    await row(main(page), 'auditors').waitFor({ state: 'detached' });
    await tab(page, 'API tokens');
    await button(page, 'New token').click();
    await fill(page, { Name: 'prometheus', 'Role on the cluster': 'viewer' });
    await button(dialog(page), 'Create').click();
    await sees(dialog(page), 'not shown again');
    await submit(page, 'Close');
    await sees(row(main(page), 'prometheus'), 'Viewer');
    await tab(page, 'Alarm notifications');
    await button(page, 'Edit').click();
    await submit(page, 'Save', { 'Send e-mail to': 'ops@example.org' });
    await sees(main(page), 'ops@example.org');
    await open(page, 'intranet');
    await button(page, 'Add network').click();
    await submit(page, 'Add', { Name: 'front', Bridge: 'br0' });
    await sees(row(main(page), 'front'), 'br0');
  },

  async 'every page'() {
    for (const name of ['Overview', 'Hosts', 'Storage', 'Zones']) {
      await section(page, name);
      await shot(page, name.toLowerCase());
    }
    for (const name of ['Failover', 'Backups', 'Activity', 'Administration']) {
      await section(page, name);
      await visitTabs(name.toLowerCase());
    }
    for (const name of ['web1', 'h1', 'fast', 'intranet']) {
      await open(page, name);
      await visitTabs(name);
    }
    await page.goto('/guests/fast/absent/summary');
    await sees(page, 'Not found');
  },

  async 'the failover plan shows the risk of a damaged volume'() {
    await page.goto('/failover/plan');
    await sees(main(page), 'Every guest has a host to restart on.');

    // The second copy of the superblock. No host overwrites that of another volume.
    const lun = fs.openSync(process.env.CONSOLE_LUN, 'r+');
    const block = { length: 4096, position: 6 << 20 };
    const saved = Buffer.alloc(block.length);
    fs.readSync(lun, saved, block);
    fs.writeSync(lun, fs.readFileSync(process.env.CONSOLE_FOREIGN_SUPERBLOCK), block);
    await assert.rejects(botella('volume', 'scrub', 'fast'));
    await until('the plan has the risk', async () =>
      (await botella('failover', 'plan')).hosts.some(({ guests }) => guests.some((g) => g.risk)),
    );

    await page.reload();
    await sees(row(main(page), 'web1'), 'The restart may fail');
    await sees(row(main(page), 'web1'), 'volume fast has damaged metadata');
    await sees(main(page), 'Some restarts may fail because a volume is damaged.');
    assert.equal(await page.getByText('Every guest has a host to restart on.').count(), 0);
    await shot(page, 'failover-risk');

    await button(page, 'Español').click();
    await sees(row(main(page), 'web1'), 'El reinicio puede fallar');
    await sees(main(page), 'Algunos reinicios pueden fallar');
    await button(page, 'English').click();

    fs.writeSync(lun, saved, block);
    fs.closeSync(lun);
    await botella('volume', 'scrub', 'fast');
  },

  async 'dark, Spanish and narrow'() {
    await open(page, 'web1');
    await button(page, 'Dark theme').click();
    await button(page, 'Español').click();
    await shot(page, 'dark-spanish');
    await page.setViewportSize({ width: 700, height: 900 });
    await page.goto('/');
    await shot(page, 'narrow');
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    await page.close();
  },

  async 'a lost connection is shown, and comes back'() {
    page = await newPage();
    let [online, socket] = [true];
    await page.routeWebSocket('**/api/v1/events', (route) => {
      socket = route;
      if (online) route.connectToServer();
      else route.close();
    });
    await page
      .context()
      .request.post('/api/v1/session', { data: { user: 'admin', password: 'secret' } });
    await page.goto('/guests');
    await until('the event stream is open', () => socket);
    await row(main(page), 'web1').waitFor();
    online = false;
    await page.route('**/api/**', (route) => (online ? route.continue() : route.abort()));
    await socket.close();
    await sees(page, 'Connection lost.');
    await shot(page, 'disconnected');
    await section(page, 'Zones');
    await sees(page, 'The server cannot be reached.');
    online = true;
    await sees(main(page), 'intranet');
    await page.getByText('Connection lost.').waitFor({ state: 'detached' });
  },
});
