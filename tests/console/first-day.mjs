// SPDX-License-Identifier: GPL-2.0-or-later
// The steps of test-first-day.sh.  Everything is done and checked on the screen, except for join().
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { audit } from './audit.mjs';
import {
  button,
  dialog,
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
  typeOnScreen,
} from './browser.mjs';
import { addVolume, finishTask } from './storage-steps.mjs';

const { CONSOLE_DATA, CONSOLE_LAB, CONSOLE_PORTAL, LAB_DIR } = process.env;
const GUESTS = ['shop', 'db'];
const secrets = [];
let page, moved;

const region = (name) => page.getByRole('region', { name, exact: true });

/** Runs the command that the console shows, and types the token into it. */
async function join(host, command, token) {
  const log = fs.openSync(`${LAB_DIR}/${host}/log/join.log`, 'w');
  const shell = spawn(CONSOLE_LAB, ['exec', host, 'sh', '-c', command], {
    stdio: ['pipe', log, log],
  });
  shell.stdin.end(`${token}\n`);
  assert.deepEqual(await once(shell, 'exit'), [0, null]);
}

/** An ISO 9660 image with nothing but an El Torito entry for the boot sector of echo.s. */
function bootableImage() {
  const image = Buffer.alloc(1 << 20);
  const sector = (number) => image.subarray(number * 2048);
  sector(16).write('\x01CD001\x01', 'latin1');
  sector(17).write('\x00CD001\x01EL TORITO SPECIFICATION', 'latin1');
  sector(17).writeUInt32LE(19, 71);
  sector(18).write('\xffCD001\x01', 'latin1');
  const catalog = sector(19);
  catalog[0] = 1;
  catalog.writeUInt16LE(0x10000 - 1 - 0xaa55, 28);
  catalog.writeUInt16LE(0xaa55, 30);
  catalog[32] = 0x88;
  catalog.writeUInt16LE(1, 38);
  catalog.writeUInt32LE(20, 40);
  fs.readFileSync(`${CONSOLE_DATA}/echo.img`).copy(sector(20));
  return image;
}

async function addHost(host) {
  await section(page, 'Hosts');
  await button(page, 'Add host').click();
  await button(dialog(page), 'Create token').click();
  const shown = (name) => dialog(page).getByRole('group', { name }).locator('code').innerText();
  const [command, token] = [await shown('Command'), await shown('Token')];
  secrets.push(token.split('/').at(-1));
  assert.ok(!command.includes(secrets.at(-1)), 'the token is on the command line');
  await sees(dialog(page), 'Waiting for the host to join');
  await join(host, command, token);
  await sees(dialog(page), `${host} has joined`);
  await sees(dialog(page).getByRole('status'), 'Online');
  await audit(page, 'first-day-add-host');
  await submit(page, 'Close');
}

async function addBridge(host) {
  await open(page, host);
  await tab(page, 'Network');
  await button(page, 'Add interface').click();
  await next(page, { Name: 'br1', Port: 'lan1' });
  await next(page);
  await sees(dialog(page), 'master br1');
  await audit(page, 'first-day-bridge');
  await finishTask(page, 'Create', 'The interface was created');
  await sees(row(main(page), 'br1'), 'lan1');
  await audit(page, 'first-day-network');
}

async function createGuest(name) {
  await menu(page, 'New', 'Create guest');
  await next(page, { Name: name });
  await next(page, { 'ISO image': 'echo.iso', 'Guest agent': false });
  await next(page, { vCPUs: '1', Memory: '64M', Disk: '16M', Network: 'office' });
  await submit(page, 'Create');
  await page.getByRole('heading', { level: 1, name, exact: true }).waitFor();
  await button(page, 'Start').click();
  await stateIs(page, 'Running');
}

/** The guest echoes what is typed on its screen. */
async function answersOn(host, name) {
  await open(page, name);
  await tab(page, 'Screen');
  await sees(page, `Connected to ${host}`);
  await typeOnScreen(page, 'hello');
}

await runSteps({
  async 'one host, and no volume'() {
    page = await loggedIn('admin');
    await audit(page, 'first-day-empty');
    await open(page, 'h1');
    await tab(page, 'Hardware');
    await sees(region('Software'), 'Certificate expires');
    await sees(region('Storage paths'), 'No volume is mounted');
  },

  async 'the blank LUN becomes a volume'() {
    await addVolume(page, { portal: CONSOLE_PORTAL, label: 'fast' });
  },

  async 'a bridge and a network'() {
    await addBridge('h1');
    await open(page, 'intranet');
    await button(page, 'Add network').click();
    await submit(page, 'Add', { Name: 'office', Bridge: 'br1' });
  },

  async 'two guests run on the only host'() {
    await open(page, 'fast');
    await tab(page, 'ISO images');
    await button(page, 'Upload').click();
    await page
      .locator('input[type=file]')
      .setInputFiles({
        name: 'echo.iso',
        mimeType: 'application/octet-stream',
        buffer: bootableImage(),
      });
    await submit(page, 'Upload');
    for (const name of GUESTS) await createGuest(name);
    await answersOn('h1', 'shop');
  },

  async 'two more hosts join, mount the volume by themselves, and get the bridge'() {
    for (const host of ['h2', 'h3']) {
      await addHost(host);
      await addBridge(host);
      await tab(page, 'Hardware');
      await sees(row(region('Storage paths'), CONSOLE_PORTAL), 'Up');
      await audit(page, 'first-day-hardware');
    }
  },

  async 'the zone balances itself: guests that must be apart are separated'() {
    await open(page, 'db');
    await tab(page, 'Hardware');
    await button(page, 'guest.conf').click();
    const text = await dialog(page).getByRole('textbox').inputValue();
    await submit(page, 'Save', { 'guest.conf': `${text}apart = shop\n` });
    await open(page, 'intranet');
    await tab(page, 'Load balancing');
    await sees(region('Recommended migrations'), 'It must be apart');
    await audit(page, 'first-day-plan');
    await button(page, 'Change mode').click();
    await submit(page, 'Save', { Mode: 'automatic', 'Load is averaged over': '10s' });
    await section(page, 'Guests');
    const away = row(main(page), /h[23]/).filter({ hasText: 'Running' });
    await away.waitFor();
    moved = await away.getByRole('link').innerText();
    await answersOn(await away.getByRole('cell', { name: /^h[23]$/ }).innerText(), moved);
    await open(page, 'intranet');
    await tab(page, 'Load balancing');
    await sees(main(page), 'No migration is recommended');
  },

  async 'a job backs both up'() {
    await section(page, 'Backups');
    await button(page, 'New job').click();
    await next(page, { Name: 'nightly' });
    await next(page, { 'Backup target': `${CONSOLE_DATA}/backups` });
    await next(page);
    await submit(page, 'Save');
    await button(page, 'Run now').click();
    await sees(row(main(page), 'nightly'), 'Succeeded');
    await open(page, moved);
    await tab(page, 'Backups');
    await button(page, 'Restore').waitFor();
    await stateIs(page, 'Running');
  },

  async 'three hosts are online, without an alarm'() {
    await section(page, 'Hosts');
    for (const host of ['h1', 'h2', 'h3']) await sees(row(main(page), host), 'Online');
    await section(page, 'Overview');
    await sees(region('Alarms'), 'No alarms');
    await audit(page, 'first-day-done');
  },

  'no log, record or history has a token'() {
    const files = (folder) =>
      fs.readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
        const path = `${folder}/${entry.name}`;
        return entry.isDirectory() ? files(path) : entry.isFile() ? [path] : [];
      });
    const folders = ['h1', 'h2', 'h3'].flatMap((host) => [
      `${host}/log`,
      `${host}/var-lib-botella`,
    ]);
    const all = [...folders, 'h1/web'].flatMap((folder) => files(`${LAB_DIR}/${folder}`));
    assert.ok(all.some((path) => path.endsWith('audit.jsonl')));
    for (const path of all.filter((one) => fs.existsSync(one)))
      for (const secret of secrets) assert.ok(!fs.readFileSync(path).includes(secret), path);
  },
});
