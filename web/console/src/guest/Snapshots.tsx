// SPDX-License-Identifier: GPL-2.0-or-later
import { Badge, Group } from '@mantine/core';
import { CalendarClock, Camera, Copy, FolderOpen, History, Pencil, Trash2 } from 'lucide-react';
import { guestArgs, type Inventory } from '../api/inventory';
import { useCall } from '../api/queries';
import { isAdministrator, mayClone, mayOnGuest } from '../api/rights';
import type { Guest, Snapshot } from '../api/types';
import { t } from '../i18n';
import { asTree } from '../lib/tree';
import { DataTable } from '../ui/DataTable';
import { Card, IconTool, Tool } from '../ui/parts';
import { Empty, Loaded } from '../ui/states';
import { openSnapshotJob } from '../wizards/backup';
import { openSnapshotFiles } from '../wizards/files';
import { clone } from './actions';
import { deleteSnapshot, editSnapshot, revert, takeSnapshot } from './snapshotDialogs';

function origin({ kind, job }: Snapshot) {
  if (kind === 'backup') return t('Base of the next backup');
  if (kind === 'suspend') return t('Suspended');
  return job && t('Job {name}', { name: job });
}

function Name({ row: { item, depth, forks } }: { row: ReturnType<typeof asTree<Snapshot>>[0] }) {
  const marks = [item.memory && t('Memory'), origin(item)];
  return (
    <Group gap={6} pl={16 * depth}>
      {forks && <span aria-hidden>└</span>}
      <span>{item.snapshot}</span>
      {marks.map(
        (mark) =>
          mark && (
            <Badge key={mark} variant="default" tt="none">
              {mark}
            </Badge>
          ),
      )}
      {item.current && <Badge tt="none">{t('You are here')}</Badge>}
    </Group>
  );
}

interface Props {
  guest: Guest;
  inventory: Inventory;
}

function Tools({ guest, inventory, snapshot: one }: Props & { snapshot: Snapshot }) {
  return (
    <>
      <IconTool icon={History} label={t('Revert')} onClick={() => revert(guest, one, inventory)} />
      <IconTool icon={Pencil} label={t('Edit')} onClick={() => editSnapshot(guest, one)} />
      <IconTool
        icon={FolderOpen}
        label={t('Browse files')}
        onClick={() => openSnapshotFiles(guest, one.snapshot)}
      />
      {mayClone(guest) && (
        <IconTool icon={Copy} label={t('Clone')} onClick={() => clone(guest, one.snapshot)} />
      )}
      <IconTool icon={Trash2} label={t('Delete')} onClick={() => deleteSnapshot(guest, one)} />
    </>
  );
}

export function Snapshots({ guest, inventory }: Props) {
  const query = useCall('snapshot.list', guestArgs(guest));
  const owner = mayOnGuest(guest, 'owner');
  return (
    <Card
      title={t('Snapshots')}
      actions={
        <>
          {isAdministrator() && (
            <Tool
              icon={CalendarClock}
              label={t('Schedule snapshots')}
              onClick={() => openSnapshotJob(inventory, guest)}
            />
          )}
          {owner && (
            <Tool icon={Camera} label={t('Take snapshot')} onClick={() => takeSnapshot([guest])} />
          )}
        </>
      }
    >
      <Loaded from={query}>
        {(snapshots) => (
          <DataTable
            rows={asTree(
              snapshots,
              (one) => one.snapshot,
              (one) => one.parent,
            )}
            rowKey={({ item }) => item.snapshot}
            rowTools={
              owner ? ({ item }) => <Tools {...{ guest, inventory }} snapshot={item} /> : undefined
            }
            empty={
              <Empty
                icon={Camera}
                title={t('No snapshots')}
                text={t(
                  'A snapshot saves the state of all disks at once, also while the guest runs.',
                )}
              />
            }
            columns={(column) => [
              column.text(
                t('Name'),
                ({ item }) => item.snapshot,
                (row) => <Name row={row} />,
              ),
              column.text(t('Description'), ({ item }) => item.description),
              column.time(t('Created'), ({ item }) => item.created_ns / 1e6),
              column.number(t('Used'), ({ item }) => item.used_bytes),
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
