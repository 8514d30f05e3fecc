// SPDX-License-Identifier: GPL-2.0-or-later
// Dialogs that change a guest's definition.
import { change } from '../api/actions';
import { guestArgs, type Inventory } from '../api/inventory';
import { useOnce } from '../api/queries';
import { mayOnGuest } from '../api/rights';
import type { Guest, GuestDetails } from '../api/types';
import { t } from '../i18n';
import { toPieces } from '../lib/text';
import { Form, openDialog, openForm } from '../ui/dialogs';
import type { Field } from '../ui/Fields';
import { Loaded } from '../ui/states';

/** The words of guest.conf for a switch that is on and off. */
const SWITCHES: Record<string, [string, string]> = {
  failover: ['restart', 'off'],
  start: ['auto', 'manual'],
};

export function editSettings(guest: Guest & GuestDetails, inventory: Inventory) {
  const fields: Field[] = [
    { key: 'description', label: t('Description'), initial: guest.description },
    { key: 'tags', label: t('Tags'), help: t('Separated by commas'), initial: guest.tags },
    {
      key: 'failover.priority',
      label: t('Restart priority'),
      help: t('0 to 1000, the highest first'),
      initial: guest.failover?.priority.toString(),
      hidden: !mayOnGuest(guest, 'administrator'),
      half: true,
    },
    {
      key: 'failover.hosts',
      label: t('Preferred hosts'),
      help: t('Separated by commas'),
      initial: guest.failover?.hosts,
      suggestions: inventory.hosts.map((host) => host.name),
      half: true,
    },
    {
      key: 'failover',
      label: t('Restart after a host failure'),
      kind: 'switch',
      initial: guest.failover?.restart ? 'yes' : '',
    },
    {
      key: 'start',
      label: t('Start automatically'),
      kind: 'switch',
      initial: guest.start === 'auto' ? 'yes' : '',
    },
  ];
  openForm(t('Edit {name}', { name: guest.name }), {
    action: t('Save'),
    fields,
    submit: async (values) => {
      const changes = fields
        .filter(({ key, initial = '', hidden }) => !hidden && (values[key] ?? '') !== initial)
        .map(
          ({ key }) => [key, SWITCHES[key]?.[values[key] ? 0 : 1] ?? values[key] ?? null] as const,
        );
      // The first call stores all or nothing, except on an older host, which takes one key a call.
      const conf = Object.fromEntries(changes);
      for (const [key, value] of changes) {
        if ((await change('guest.set', { ...guestArgs(guest), key, value, conf })).stored) break;
      }
    },
  });
}

function Editor({ guest }: { guest: Guest }) {
  return (
    <Loaded from={useOnce('guest.edit', { ...guestArgs(guest), dry_run: true })}>
      {({ text, checksum }) => (
        <Form
          action={t('Save')}
          fields={[
            {
              key: 'text',
              label: 'guest.conf',
              kind: 'lines',
              rows: 16,
              initial: text,
              required: true,
              help: t('See guest.conf(5). It is saved only if it is valid.'),
            },
          ]}
          submit={(values) =>
            change('guest.edit', {
              ...guestArgs(guest),
              text: toPieces(values.text ?? ''),
              checksum,
            })
          }
        />
      )}
    </Loaded>
  );
}

export const editDefinition = (guest: Guest) =>
  openDialog(t('Edit {name}', { name: guest.name }), <Editor guest={guest} />, true);
