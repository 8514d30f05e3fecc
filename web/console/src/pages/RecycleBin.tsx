// SPDX-License-Identifier: GPL-2.0-or-later
import { Trash2, Undo2 } from 'lucide-react';
import { change } from '../api/actions';
import { useCall } from '../api/queries';
import { mayCreate } from '../api/rights';
import type { BinEntry, Volume } from '../api/types';
import { t } from '../i18n';
import { dateTime } from '../lib/format';
import { DataTable } from '../ui/DataTable';
import { dialogsAbout } from '../ui/dialogs';
import { checkName } from '../ui/Fields';
import { Card, IconTool } from '../ui/parts';
import { Empty, Loaded } from '../ui/states';

const { confirm, openForm } = dialogsAbout('recycle-bin.md');

const nameOf = (entry: BinEntry) => entry.guest ?? entry.id;

function undelete(volume: Volume, entry: BinEntry) {
  openForm(t('Undelete'), {
    action: t('Undelete'),
    fields: [
      { key: 'name', label: t('Name'), initial: nameOf(entry), required: true, check: checkName },
    ],
    submit: ({ name }) =>
      change('guest.undelete', { entry: entry.id, volume: volume.uuid, as: name }),
  });
}

function purge(volume: Volume, entry: BinEntry) {
  confirm(
    t('Delete permanently'),
    t('Delete {name} permanently? This cannot be undone.', { name: nameOf(entry) }),
    () => change('bin.purge', { entry: entry.id, volume: volume.uuid }),
  );
}

function Tools({ volume, entry }: { volume: Volume; entry: BinEntry }) {
  return (
    <>
      {entry.whole && (
        <IconTool icon={Undo2} label={t('Undelete')} onClick={() => undelete(volume, entry)} />
      )}
      <IconTool
        icon={Trash2}
        label={t('Delete permanently')}
        onClick={() => purge(volume, entry)}
      />
    </>
  );
}

export function RecycleBin({ volume }: { volume: Volume }) {
  const query = useCall('bin.list', { volume: volume.uuid }, { costly: true });
  return (
    <Card title={t('Recycle bin')}>
      <Loaded from={query}>
        {({ entries }) => (
          <DataTable
            rows={entries}
            rowKey={(entry) => entry.id}
            empty={<Empty icon={Trash2} title={t('No deleted guests')} />}
            columns={(column) => [
              column.text(t('Guest'), nameOf),
              column.text(t('State'), (entry) => entry.problem ?? t('Recoverable')),
              column.number(t('Deleted'), (entry) => (entry.deleted_ns ?? 0) / 1e6, dateTime),
              column.number(t('Expires'), (entry) => (entry.expires_ns ?? 0) / 1e6, dateTime),
              column.number(t('Used'), (entry) => entry.used_bytes),
            ]}
            rowTools={(entry) => mayCreate() && <Tools volume={volume} entry={entry} />}
          />
        )}
      </Loaded>
    </Card>
  );
}
