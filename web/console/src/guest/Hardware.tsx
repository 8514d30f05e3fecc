// SPDX-License-Identifier: GPL-2.0-or-later
import {
  ArrowUpFromLine,
  Disc3,
  FileText,
  FolderInput,
  HardDrive,
  Maximize2,
  Network,
  Pencil,
  Plus,
  Trash2,
} from 'lucide-react';
import { attempt } from '../api/actions';
import { guestArgs, volumeOf, type Inventory } from '../api/inventory';
import { useCall } from '../api/queries';
import { mayOnGuest } from '../api/rights';
import type { Disk, Guest, GuestDetails, Nic } from '../api/types';
import { t } from '../i18n';
import { bytes } from '../lib/format';
import { parseConf } from '../lib/text';
import { DataTable } from '../ui/DataTable';
import { Card, Facts, IconTool, Tool } from '../ui/parts';
import { Empty, Loaded } from '../ui/states';
import { moveStorage } from './actions';
import {
  addDisk,
  editNic,
  growDisk,
  insertImage,
  removeDisk,
  removeNic,
  resize,
  send,
} from './devices';
import { PendingNotice, WithPending } from './pending';
import { editDefinition } from './settings';

interface Props {
  guest: Guest & GuestDetails;
  inventory: Inventory;
  owner: boolean;
}

function Disks({ guest, inventory, owner }: Props) {
  const tools = (disk: Disk) => (
    <>
      <IconTool icon={Maximize2} label={t('Grow disk')} onClick={() => growDisk(guest, disk)} />
      <IconTool
        icon={FolderInput}
        label={t('Move disk')}
        onClick={() => moveStorage(guest, inventory, disk)}
      />
      <IconTool icon={Trash2} label={t('Remove disk')} onClick={() => removeDisk(guest, disk)} />
    </>
  );
  return (
    <Card
      title={t('Disks')}
      actions={
        owner && (
          <Tool icon={Plus} label={t('Add disk')} onClick={() => addDisk(guest, inventory)} />
        )
      }
    >
      <DataTable
        rows={guest.disks ?? []}
        rowKey={(disk) => String(disk.number)}
        empty={<Empty icon={HardDrive} title={t('No disks')} />}
        rowTools={owner ? tools : undefined}
        columns={(column) => [
          column.text('#', (disk) => disk.number),
          column.text(t('File'), (disk) =>
            disk.missing ? t('{name} (missing)', { name: disk.file }) : (disk.lun ?? disk.file),
          ),
          column.text(t('Volume'), (disk) => disk.volume ?? guest.volume_label),
          column.text(t('Bus'), (disk) => disk.bus),
          column.number(t('Size'), (disk) => disk.size_bytes),
          column.number(t('Used'), (disk) => disk.used_bytes),
        ]}
      />
    </Card>
  );
}

function Adapters({ guest, inventory, owner, conf }: Props & { conf?: Record<string, string> }) {
  const zone = volumeOf(inventory, guest)?.zone;
  const link = (nic: Nic) =>
    conf && (conf[`nic.${nic.number}.link`] === 'down' ? t('Disconnected') : t('Connected'));
  const tools = (nic: Nic) => (
    <>
      <IconTool icon={Pencil} label={t('Edit adapter')} onClick={() => editNic(guest, zone, nic)} />
      <IconTool icon={Trash2} label={t('Remove adapter')} onClick={() => removeNic(guest, nic)} />
    </>
  );
  return (
    <Card
      title={t('Network adapters')}
      actions={
        owner && <Tool icon={Plus} label={t('Add adapter')} onClick={() => editNic(guest, zone)} />
      }
    >
      <DataTable
        rows={guest.nics ?? []}
        rowKey={(nic) => String(nic.number)}
        empty={<Empty icon={Network} title={t('No network adapters')} />}
        rowTools={owner ? tools : undefined}
        columns={(column) => [
          column.text('#', (nic) => nic.number),
          column.text(
            t('Network'),
            (nic) => nic.network,
            (nic) => (
              <WithPending guest={guest} name={`nic.${nic.number}.network`}>
                {nic.network}
              </WithPending>
            ),
          ),
          column.text('MAC', (nic) => nic.mac),
          column.text(t('Link'), link),
        ]}
      />
    </Card>
  );
}

function Drive({ guest, conf }: { guest: Guest; conf: Record<string, string> }) {
  const image = conf['cdrom.0.media'] === 'ejected' ? undefined : conf['cdrom.0.file'];
  const actions = (
    <>
      <Tool icon={Disc3} label={t('Insert')} onClick={() => insertImage(guest)} />
      <Tool
        icon={ArrowUpFromLine}
        label={t('Eject')}
        disabled={!image}
        onClick={() => attempt(t('Eject'), send(guest, 'cdrom.eject', {}))}
      />
    </>
  );
  return (
    <Card title={t('CD drive')} actions={actions}>
      <Facts rows={[[t('ISO image'), image?.split('/').pop() ?? '']]} />
    </Card>
  );
}

function SystemActions({ guest }: { guest: Guest & GuestDetails }) {
  return (
    <>
      <Tool icon={Pencil} label={t('CPU and memory')} onClick={() => resize(guest)} />
      <Tool icon={FileText} label="guest.conf" onClick={() => editDefinition(guest)} />
    </>
  );
}

export function Hardware({ guest, inventory }: { guest: Guest; inventory: Inventory }) {
  const owner = mayOnGuest(guest, 'owner');
  const definition = useCall(
    'guest.edit',
    { ...guestArgs(guest), dry_run: true },
    { enabled: owner, costly: true, every: 30_000 },
  ).data;
  const conf = definition && parseConf(definition.text ?? '');
  const defined = (details: GuestDetails, key: string) => {
    const change = details.pending?.find((one) => one.key === key);
    return (
      <WithPending guest={details} name={key}>
        {(change ? change.current : conf?.[key]) ??
          (key === 'firmware' ? details.firmware : undefined) ??
          t('Default')}
      </WithPending>
    );
  };
  const actions = (details: GuestDetails) =>
    owner && <SystemActions guest={{ ...guest, ...details }} />;
  return (
    <Loaded from={useCall('guest.show', guestArgs(guest))}>
      {(details) => (
        <>
          <PendingNotice guest={details} />
          <div className="columns">
            <Card title={t('System')} actions={actions(details)}>
              <Facts
                rows={[
                  [
                    t('vCPUs'),
                    <WithPending guest={details} name="cpu.count">
                      {details.cpus}
                    </WithPending>,
                  ],
                  [
                    t('Memory'),
                    <WithPending guest={details} name="memory">
                      {bytes(details.memory_bytes)}
                    </WithPending>,
                  ],
                  [t('Operating system'), conf && defined(details, 'os')],
                  [t('Firmware'), defined(details, 'firmware')],
                  [t('CPU model'), details.process?.cpu_model.replaceAll(',', ', ')],
                  [
                    t('Machine type'),
                    details.process && `${details.process.machine} (${details.process.accel})`,
                  ],
                ]}
              />
            </Card>
            {conf && <Drive guest={guest} conf={conf} />}
          </div>
          <Disks guest={{ ...guest, ...details }} inventory={inventory} owner={owner} />
          <Adapters
            guest={{ ...guest, ...details }}
            inventory={inventory}
            owner={owner}
            conf={conf}
          />
        </>
      )}
    </Loaded>
  );
}
