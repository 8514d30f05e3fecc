// SPDX-License-Identifier: GPL-2.0-or-later
// Prepares a second host for the duties of the first: jobs, e-mail and the CA.
import { change } from '../api/actions';
import type { Host } from '../api/types';
import { t } from '../i18n';
import { dialogsAbout } from '../ui/dialogs';

const { openForm } = dialogsAbout('membership.md#successors');

export function openSuccessor(hosts: Host[], holder?: string) {
  openForm(t('Choose a successor'), {
    action: t('Save'),
    fields: [
      {
        key: 'name',
        label: t('Host'),
        help: t('Root on this host then controls all zones. Choose one of the most trusted zone.'),
        choices: hosts.map(({ name }) => name).filter((name) => name !== holder),
        required: true,
      },
    ],
    submit: async ({ name = '' }) => {
      await change('zone.manager', { name, on: true });
      await change('host.copy_ca', { name, host: holder });
    },
  });
}
