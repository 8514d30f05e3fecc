// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-storage-page.sh.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { audit } from './audit.mjs';
import {
  botella,
  button,
  dialog,
  field,
  fill,
  loggedIn,
  main,
  next,
  open,
  row,
  run,
  runSteps,
  sees,
  submit,
  tab,
} from './browser.mjs';
import { addVolume, findLuns, finishTask } from './storage-steps.mjs';

const { CONSOLE_DATA: data, STORAGE_PORTAL: portal } = process.env;
const chap = { 'CHAP user': 'hosts', 'CHAP secret': 'secret-of-chap' };
const top = `${data}/h2/vmfs/slow`;
const names = async () => (await botella('list')).map((guest) => guest.name);
const hostsOf = async (label) =>
  (await botella('status')).cluster_volumes.find((volume) => volume.label === label)?.hosts;
let page;

await runSteps({
  async 'a LUN with data cannot be chosen'() {
    page = await loggedIn('admin');
    await findLuns(page, { 'iSCSI portals': portal, ...chap });
    await sees(row(dialog(page), 'array/2'), 'it holds ext4');
    assert.equal(await row(dialog(page), 'array/2').getByRole('button').count(), 0);
    await audit(page, 'luns');
    await button(dialog(page), 'Cancel').click();
  },

  async 'neither Enter nor a double click skips the review, which says what is at risk'() {
    await findLuns(page, { 'iSCSI portals': portal, ...chap });
    await button(row(dialog(page), 'array/3'), 'Format').click();
    await fill(page, { Name: 'new', 'Look for data only in samples': true });
    await audit(page, 'volume-new');
    await field(dialog(page), 'Name').press('Enter');
    await sees(dialog(page), 'Formatting destroys any data outside them.');
    await sees(dialog(page), 'Sees the LUN');
    await audit(page, 'volume-review');
    await page.keyboard.press('Enter');
    await button(dialog(page), 'Next').click();
    await sees(dialog(page), 'Sees the LUN');
    await button(dialog(page), 'Format and mount').dispatchEvent('click', { detail: 2 });
    await submit(page, 'Cancel');
    assert.deepEqual((await botella('tasks')).tasks, []);
  },

  async 'data that the samples miss stops the task'() {
    await assert.rejects(
      addVolume(page, { portal, label: 'new', lun: 'array/3', search: chap }),
      /data of an unknown format at 301 MiB/,
    );
    await button(dialog(page), 'Close').last().click();
  },

  async 'empty LUNs become volumes of both hosts'() {
    await addVolume(page, { portal, label: 'fast', lun: 'array/1', search: chap });
    await addVolume(page, { portal: `${data}/file`, label: 'slow', quick: true });
    await sees(row(main(page), 'fast'), 'h1, h2');
    assert.deepEqual(await hostsOf('slow'), ['h1', 'h2']);
  },

  async 'a volume grows'() {
    fs.truncateSync(`${data}/file`, 2 ** 31);
    await open(page, 'slow');
    await sees(main(page), 'SCSI COMPARE AND WRITE (ATS)');
    await sees(main(page), 'SCSI-3 persistent reservations');
    await button(main(page), 'Grow volume').click();
    await sees(dialog(page), /^2(\.0)? GiB$/);
    await submit(page, 'Grow volume');
    assert.equal((await botella('volume', 'show', 'slow')).size_bytes, 2 ** 31);
  },

  async 'a guest is found among the files, and registered'() {
    await botella('create', 'web', 'memory=32M', '--disk', '16M', '--volume', 'slow');
    fs.mkdirSync(`${top}/<b>old`);
    await run('cp', '-a', `${top}/vms/web`, `${top}/<b>old/`);
    await tab(page, 'Files');
    await button(main(page), '<b>old').click();
    await button(row(main(page), 'web'), 'Register').click();
    await button(dialog(page), 'Register').click();
    await sees(dialog(page), 'has the same UUID');
    await submit(page, 'Register', { Name: 'copy', 'New UUID and MAC addresses': true });
    await sees(main(page), 'This folder is empty');
    assert.deepEqual(await names(), ['copy', 'web']);
    await button(main(page), 'slow').click();
    await button(main(page), 'vms').click();
    await row(main(page), 'copy').waitFor();
    assert.equal(await button(main(page), 'Register').count(), 0);
    await button(main(page), 'copy').click();
    await sees(row(main(page), 'disk0.img'), /^16(\.0)? MiB$/);
    await audit(page, 'volume-files');
  },

  async 'a disk is added on another volume, and can be moved only to a different one'() {
    await open(page, 'web');
    await tab(page, 'Hardware');
    await button(page, 'Add disk').click();
    await submit(page, 'Add', { Size: '4M', Volume: 'fast' });
    await sees(row(main(page), 'disk1.img'), 'fast');
    for (const [disk, other] of [
      ['disk0.img', 'fast'],
      ['disk1.img', 'slow'],
    ]) {
      await button(row(main(page), disk), 'Move disk').click();
      await sees(dialog(page), disk);
      assert.deepEqual(await dialog(page).getByRole('option').allInnerTexts(), [other]);
      await submit(page, 'Cancel');
    }
    await button(row(main(page), 'disk1.img'), 'Remove disk').click();
    await sees(dialog(page), 'This cannot be undone.');
    await submit(page, 'Remove', { 'Also delete its file': true });
    await open(page, 'slow');
  },

  async 'a volume is retired only when nothing needs it'() {
    await button(main(page), 'Retire volume').click();
    await next(page);
    await sees(dialog(page), 'it holds guest copy');
    await button(dialog(page), 'Cancel').click();
    for (const name of await names()) await botella('delete', name, '--all', '--purge', '--yes');
    await button(main(page), 'Retire volume').click();
    await next(page);
    await sees(dialog(page), 'Nothing needs this volume');
    await audit(page, 'volume-retire');
    await finishTask(page, 'Retire volume', 'The volume is retired');
    assert.equal(await hostsOf('slow'), undefined);
  },

  async 'and mounted again'() {
    await findLuns(page, { 'iSCSI portals': `${data}/file` });
    await button(row(dialog(page), 'Volume slow'), 'Mount').click();
    await next(page);
    await finishTask(page, 'Mount on all hosts', 'The volume is ready');
    assert.ok(fs.existsSync(`${top}/<b>old`));
  },

  async 'two of three guests are imported from a VMFS LUN'() {
    await findLuns(page, { 'iSCSI portals': `${data}/vmfs.img` }, 'Import from VMFS');
    await button(row(dialog(page), 'VMware datastore'), 'Import guests').click();
    await next(page, { erp: false, mail: false, shop: false });
    await sees(dialog(page), 'Select at least one guest.');
    await fill(page, { erp: true, shop: true });
    await audit(page, 'datastore');
    await next(page);
    await next(page, { Volume: 'slow (intranet)', 'Network for VM Network': 'br0' });
    await sees(dialog(page), 'nic.0.network=br0');
    await audit(page, 'datastore-review');
    await finishTask(page, 'Import', 'Imported');
    assert.deepEqual(await names(), ['erp', 'shop']);
    await run('cmp', `${data}/tree/shop/shop-flat.vmdk`, `${top}/vms/shop/disk0.img`);
  },

  async 'a viewer of the zone is offered none of this'() {
    page = await loggedIn('alice');
    await page.goto('/volumes');
    await row(main(page), 'slow').waitFor();
    assert.equal(await button(main(page), 'Add volume').count(), 0);
    await open(page, 'slow');
    assert.equal(await page.getByRole('tab', { name: 'Files' }).count(), 0);
    assert.equal(await button(main(page), 'Retire volume').count(), 0);
  },
});
