// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-snapshot-page.sh in the browser.
import assert from 'node:assert/strict';
import {
  botella,
  button,
  dialog,
  loggedIn,
  main,
  menu,
  next,
  open,
  row,
  runSteps,
  sees,
  shot,
  stateIs,
  submit,
  tab,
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

  async 'she reverts to the disks of another one, and back to the running guest'() {
    const before = await pid();
    await button(snapshot('installed'), 'Revert').click();
    await sees(dialog(page), 'powered off first');
    await submit(page, 'Revert');
    await sees(snapshot('installed'), 'You are here');
    await botella('snapshot', 'create', 'web', 'branch');
    await button(snapshot('live'), 'Revert').click();
    await submit(page, 'Revert');
    await stateIs(page, 'Running');
    await sees(snapshot('live'), 'You are here');
    assert.notEqual(await pid(), before);
  },

  async 'she suspends and resumes it'() {
    await menu(page, 'Actions', 'Suspend');
    await stateIs(page, 'Suspended');
    await snapshot('botella-suspended').waitFor();
    await shot(page, 'snapshots');
    await button(snapshot('botella-suspended'), 'Delete').click();
    await sees(dialog(page), 'The memory of the suspended guest is lost.');
    await button(dialog(page), 'Cancel').click();
    await menu(page, 'Actions', 'Resume');
    await stateIs(page, 'Running');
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
  },
});
