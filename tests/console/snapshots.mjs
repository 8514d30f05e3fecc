// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-snapshot-page.sh in the browser.
import assert from 'node:assert/strict';
import { audit } from './audit.mjs';
import {
  botella,
  button,
  dialog,
  field,
  loggedIn,
  main,
  menu,
  next,
  open,
  row,
  runSteps,
  section,
  sees,
  stateIs,
  submit,
  tab,
  until,
} from './browser.mjs';

let page;
const snapshot = (name) => row(main(page), name);
const pid = async () => (await botella('show', 'web')).process.pid;

await runSteps({
  async 'an owner takes a snapshot with memory, and its description stays text'() {
    page = await loggedIn('alice');
    await open(page, 'web');
    await tab(page, 'Snapshots');
    await button(main(page), 'Take snapshot').last().click();
    await submit(page, 'Take snapshot', {
      Name: 'live',
      Description: '<b>one</b>',
      'Include the memory': true,
    });
    await sees(snapshot('live'), '<b>one</b>');
    await sees(snapshot('live'), 'Memory');
    await sees(snapshot('live'), 'You are here');
    await button(snapshot('live'), 'Edit').click();
    await submit(page, 'Save', { Description: 'two' });
    await sees(snapshot('live'), 'two');
  },

  async 'she is told if the file systems were not frozen'() {
    await button(main(page), 'Take snapshot').last().click();
    await submit(page, 'Take snapshot', { Name: 'gone' });
    await sees(page, 'The file systems were not frozen');
  },

  async 'the guest is not powered off for a snapshot that no longer exists'() {
    const before = await pid();
    await button(snapshot('gone'), 'Revert').click();
    await botella('snapshot', 'delete', 'web', 'gone');
    await button(dialog(page), 'Revert').click();
    await sees(dialog(page), 'no longer exists');
    assert.equal(await pid(), before);
    await submit(page, 'Cancel');
  },

  async 'she reverts to the disks of another one, and back to the running guest'() {
    const before = await pid();
    await button(snapshot('installed'), 'Revert').click();
    await sees(dialog(page), 'powered off first');
    await submit(page, 'Revert');
    await sees(snapshot('installed'), 'You are here');
    await botella('snapshot', 'create', 'web', 'branch');
    await button(snapshot('live'), 'Revert').click();
    await audit(page, 'snapshot-revert');
    await submit(page, 'Revert', { Host: 'h1' });
    await stateIs(page, 'Running');
    await sees(snapshot('live'), 'You are here');
    assert.notEqual(await pid(), before);
  },

  async 'a running guest goes back to its memory in one step'() {
    const before = await pid();
    await button(snapshot('live'), 'Revert').click();
    assert.equal(await field(dialog(page), 'Host').inputValue(), 'h1');
    await submit(page, 'Revert');
    await until('it runs again', async () => {
      const { state, process } = await botella('show', 'web');
      return state === 'running' && process.pid !== before;
    });
    await stateIs(page, 'Running');
  },

  async 'she suspends and resumes it'() {
    await menu(page, 'Actions', 'Suspend');
    await stateIs(page, 'Suspended');
    await snapshot('botella-suspended').waitFor();
    await audit(page, 'snapshots');
    assert.equal(await button(main(page), 'Start').count(), 0);
    await button(snapshot('botella-suspended'), 'Delete').click();
    await sees(dialog(page), 'The memory of the suspended guest is lost.');
    await button(dialog(page), 'Cancel').click();
    await menu(page, 'Actions', 'Resume');
    await stateIs(page, 'Running');
  },

  async 'a pause has its cause in words'() {
    await menu(page, 'Actions', 'Pause');
    await tab(page, 'Summary');
    await sees(main(page), 'Paused · on request');
    await botella('resume', 'web');
  },

  async 'the owner of the guest alone is not offered a clone, which she may not create'() {
    await botella('grant', 'add', 'user:alice', 'owner', '--guest', 'web');
    await botella('grant', 'rm', 'user:alice', '--tag', 'web');
    page = await loggedIn('alice');
    await open(page, 'web');
    await tab(page, 'Snapshots');
    await button(snapshot('live'), 'Revert').waitFor();
    await button(page, 'Actions').click();
    await page.getByRole('menuitem', { name: 'Take snapshot' }).waitFor();
    assert.equal(await button(page, 'Clone').or(page.getByText('Clone')).count(), 0);
  },

  async 'an administrator schedules snapshots'() {
    page = await loggedIn('admin');
    await open(page, 'web');
    await tab(page, 'Snapshots');
    await button(main(page), 'Schedule snapshots').click();
    await next(page, { Name: 'nightly' });
    await next(page, { 'Snapshots to keep': '3' });
    await next(page);
    await submit(page, 'Save');
    const { snapshot: content, keep, guests } = (await botella('job', 'show', 'nightly')).settings;
    assert.deepEqual([content, keep, guests], ['disks', '3', 'web']);
    await botella('job', 'run', 'nightly');
    await sees(main(page), 'Job nightly');
    await section(page, 'Backups');
    await button(row(main(page), 'nightly'), 'Delete').click();
    await sees(dialog(page), 'Its snapshots are kept.');
  },
});
