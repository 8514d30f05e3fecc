// SPDX-License-Identifier: GPL-2.0-or-later
// The HTML manual as botella-web serves it: its links, its search, and axe-core in both themes.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { faultsOf } from './audit.mjs';
import { newPage, runSteps, sees } from './browser.mjs';

const work = process.env.CONSOLE_WORK;
const manual = `${work}/dist/manual`;
const read = (file) => fs.readFileSync(file, 'utf8');
const filesOf = (folder, pattern) =>
  fs
    .readdirSync(folder, { recursive: true })
    .filter((name) => pattern.test(name))
    .map((name) => `${folder}/${name}`);
const found = (file, pattern) => [...read(file).matchAll(pattern)].map((match) => match[1]);

function isBroken(link) {
  const [file, id] = link.split('#');
  return !fs.existsSync(file) || (id && !read(file).includes(`id="${id}"`));
}

await runSteps({
  'the links of pages, alarms and dialogs lead to a section'() {
    const sections = [
      ...found(new URL('../../api/notices.def', import.meta.url), /"([\w-]+\.md[\w#-]*)"/g),
      ...filesOf(`${work}/src`, /\.tsx?$/).flatMap((file) => found(file, /dialogsAbout\('(.*?)'/g)),
    ];
    const links = filesOf(manual, /(?<!404)\.html$/).flatMap((file) =>
      found(file, /(?:href|src)="([\w./#-]+)"/g).map((link) =>
        link.startsWith('#') ? file + link : path.join(path.dirname(file), link),
      ),
    );
    assert.ok(sections.length > 100 && links.length > 1000);
    links.push(...sections.map((section) => `${manual}/guide/${section.replace('.md', '.html')}`));
    assert.deepEqual([...new Set(links)].filter(isBroken), []);
  },

  async 'it is searched without a login or the internet'() {
    const page = await newPage();
    await page.goto('/manual/');
    await page.getByPlaceholder('Search').click();
    await sees(page, 'Type to start searching');
    await page.keyboard.type('checklist');
    await page.locator('.md-search-result__link[href*=go-live]').click();
    await sees(page.locator(':target'), 'Go-live checklist');
    const faults = [];
    for (const name of ['index', 'guide/install', 'guide/sites', 'man/web.conf.5']) {
      await page.goto(`/manual/${name}.html`);
      faults.push(...(await faultsOf(page, `manual-${path.basename(name)}`)));
    }
    assert.deepEqual(faults, []);
  },
});
