// SPDX-License-Identifier: GPL-2.0-or-later
// The dialogs of the page Storage, for any browser test.
import { button, dialog, fill, main, next, row, section } from './browser.mjs';

/** Opens the list of LUNs.  `search` has the fields of its form, such as 'iSCSI portals'. */
export async function findLuns(page, search, tool = 'Add volume') {
  await section(page, 'Storage');
  await button(main(page), tool).click();
  await fill(page, search);
  await button(dialog(page), 'Find LUNs').click();
}

/** Presses the last button of a wizard, and closes it.  Throws if the task fails. */
export async function finishTask(page, action, success) {
  await button(dialog(page), action).click();
  const failure = dialog(page).getByRole('alert').filter({ hasText: 'Failed' });
  await dialog(page).getByText(success).or(failure).first().waitFor();
  if (await failure.count()) throw new Error(await failure.innerText());
  await button(dialog(page), 'Close').last().click();
  await dialog(page).waitFor({ state: 'detached' });
}

/**
 * Finds, formats and mounts a LUN.  `portal` is an iSCSI portal, or the path of a file.  `lun` is
 * a part of its source; default: the first empty one.  `quick` reads only samples of the LUN.
 */
export async function addVolume(page, { portal, label, lun = '', quick = false, search, options }) {
  await findLuns(page, { 'iSCSI portals': portal, ...search });
  await button(row(dialog(page), lun), 'Format')
    .first()
    .click();
  await dialog(page).getByRole('switch').setChecked(quick, { force: true });
  await next(page, { Name: label, ...options });
  await dialog(page).getByText('Sees the LUN').first().waitFor();
  await finishTask(page, 'Format and mount', 'The volume is ready');
}
