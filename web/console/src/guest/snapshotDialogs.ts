// SPDX-License-Identifier: GPL-2.0-or-later
// The dialogs that take, describe, revert to and delete snapshots.
import { change, forEach, notifyDone, startTask } from '../api/actions';
import { guestArgs, isOff, isOn } from '../api/inventory';
import type { Guest, Snapshot } from '../api/types';
import { t } from '../i18n';
import { bytes } from '../lib/format';
import { confirm, openForm } from '../ui/dialogs';
import { checkName } from '../ui/Fields';

const paragraphs = (...texts: (string | false | undefined)[]) => texts.filter(Boolean).join('\n\n');

export function takeSnapshot(guests: Guest[]) {
  openForm(t('Take snapshot'), {
    action: t('Take snapshot'),
    text: guests[1] ? t('1 guest|{count} guests', { count: guests.length }) : guests[0]?.name,
    fields: ({ memory }) => [
      {
        key: 'snapshot',
        label: t('Name'),
        placeholder: t('Default: the current time'),
        check: checkName,
      },
      { key: 'description', label: t('Description') },
      {
        key: 'memory',
        label: t('Include the memory'),
        help: t('Reverting then returns to the running guest.'),
        kind: 'switch',
        hidden: !guests.every(isOn),
      },
      {
        key: 'quiesce',
        label: t('Freeze the file systems through the guest agent'),
        kind: 'switch',
        initial: 'yes',
        hidden: Boolean(memory),
      },
    ],
    submit: async ({ snapshot, description, memory, quiesce }) => {
      await forEach(guests, (guest) => {
        const args = { ...guestArgs(guest), snapshot, description };
        return memory
          ? startTask('snapshot.create_memory', args)
          : change('snapshot.create', { ...args, no_quiesce: !quiesce });
      });
      if (!memory) notifyDone(t('Snapshot taken'));
    },
  });
}

export function editSnapshot(guest: Guest, { snapshot, description, job }: Snapshot) {
  openForm(t('Edit {name}', { name: snapshot }), {
    action: t('Save'),
    fields: [
      { key: 'description', label: t('Description'), initial: description },
      { key: 'keep', label: t('Its job shall never delete it'), kind: 'switch', hidden: !job },
    ],
    submit: (values) =>
      change('snapshot.set', {
        ...guestArgs(guest),
        snapshot,
        description: values.description ?? '',
        keep: Boolean(values.keep),
      }),
  });
}

export function revert(guest: Guest, { snapshot, memory }: Snapshot) {
  openForm(t('Revert'), {
    action: t('Revert'),
    danger: true,
    text: paragraphs(
      t('Revert to {name}? The current contents of the disks are lost.', { name: snapshot }),
      !isOff(guest) && t('The guest is powered off first.'),
      guest.suspended && t('The memory of the suspended guest is lost.'),
    ),
    fields: [
      {
        key: 'memory',
        label: t('Continue with the memory of the snapshot'),
        help: t('Without it, only the disks are reverted, and the guest stays off.'),
        kind: 'switch',
        initial: 'yes',
        hidden: !memory,
      },
    ],
    submit: async (values) => {
      const args = { ...guestArgs(guest), snapshot, disks_only: !values.memory };
      if (!isOff(guest)) await change('guest.stop', guestArgs(guest));
      await startTask('snapshot.rollback', args);
    },
  });
}

export function deleteSnapshot(guest: Guest, { snapshot, kind, freed_bytes }: Snapshot) {
  confirm(
    t('Delete'),
    paragraphs(
      t('Delete the snapshot {name}?', { name: snapshot }),
      kind === 'backup' && t('The next backup or replication then reads the whole disks.'),
      kind === 'suspend' && t('The memory of the suspended guest is lost.'),
      freed_bytes !== undefined && t('This frees {size}.', { size: bytes(freed_bytes) }),
    ),
    () => change('snapshot.delete', { ...guestArgs(guest), snapshot }),
  );
}
