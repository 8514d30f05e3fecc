// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-files.sh in the browser.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { audit } from './audit.mjs';
import {
  button,
  dialog,
  loggedIn,
  open,
  row,
  run,
  runSteps,
  sees,
  tab,
  until,
} from './browser.mjs';

const { CONSOLE_DATA, CONSOLE_DAEMON } = process.env;
const expected = fs.readFileSync(`${CONSOLE_DATA}/expected`);
const workers = async () =>
  (await run('pgrep -x botella-backup -P', CONSOLE_DAEMON).catch(() => '')).match(/\d+/g) ?? [];
let page;

const choose = (name) => button(dialog(page), name).click();
async function download(control) {
  const [saved] = await Promise.all([page.waitForEvent('download'), control.click()]);
  return { name: saved.suggestedFilename(), bytes: fs.readFileSync(await saved.path()) };
}

await runSteps({
  async 'an owner browses a snapshot, and names stay text'() {
    page = await loggedIn('alice');
    await open(page, 'web');
    await tab(page, 'Snapshots');
    await button(row(page, 'monday'), 'Browse files').click();
    await choose('disk0.img:2');
    await sees(dialog(page), 'is encrypted');
    await choose('disk0.img:1');
    await choose('many');
    await sees(dialog(page), '1203 rows');
    await choose('disk0.img:1');
    await choose('odd');
    await sees(dialog(page), '<img src=x onerror=alert(1)>');
    await sees(dialog(page), 'two\\x0alines');
    await audit(page, 'files');
  },

  async 'closing the dialog closes the view'() {
    await choose('Close');
    await until('the view is closed', async () => (await workers()).length === 0);
  },

  async 'she downloads files, also through a link'() {
    await button(row(page, 'monday'), 'Browse files').click();
    await choose('disk0.img:1');
    const disk = await download(button(row(dialog(page), 'disk'), 'Download'));
    assert.ok(disk.bytes.equals(expected));
    await choose('odd');
    const odd = await download(button(dialog(page), 'año 100%+&=#?.txt'));
    assert.equal(odd.bytes.toString(), 'año 100%+&=#?.txt');
    assert.match(odd.name, /^año 100%\+&=#.\.txt$/);
    await choose('disk0.img:1');
    await choose('etc');
    const link = await download(button(dialog(page), 'link'));
    assert.equal(link.bytes.toString(), 'web.example.org\n');
  },

  async 'a view that has ended opens again at the same folder'() {
    process.kill(Number((await workers())[0]));
    await until('the view is closed', async () => (await workers()).length === 0);
    await choose('hostname');
    await choose('Try again');
    await button(dialog(page), 'hostname').waitFor();
  },

  async 'an administrator downloads from a restore point'() {
    page = await loggedIn('admin');
    await open(page, 'web');
    await tab(page, 'Backups');
    await button(page, 'Browse files').click();
    await choose('disk0.img:1');
    assert.ok((await download(button(dialog(page), 'disk'))).bytes.equals(expected));
  },
});
