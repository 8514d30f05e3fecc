// SPDX-License-Identifier: GPL-2.0-or-later
// Browses the files of a volume, and registers or imports a guest that is found there.
import { Anchor, Breadcrumbs, Button } from '@mantine/core';
import { useState } from 'react';
import { change, notifyDone } from '../api/actions';
import type { Inventory } from '../api/inventory';
import { useCall } from '../api/queries';
import { isAdministrator } from '../api/rights';
import type { Results, Volume } from '../api/types';
import { t } from '../i18n';
import { DataTable } from '../ui/DataTable';
import { dialogsAbout } from '../ui/dialogs';
import { checkName } from '../ui/Fields';
import { Card } from '../ui/parts';
import { Empty, Loaded } from '../ui/states';
import { openImport } from '../wizards/import';

const { openForm } = dialogsAbout('storage.md#registering-a-guest');

type Listing = Results['volume.files'];
type Entry = Listing['entries'][number];

const typeLabel = ({ type, guest }: Entry) =>
  ({
    directory: guest ? t('Guest') : t('Folder'),
    file: t('File'),
    link: t('Symbolic link'),
    other: t('Special file'),
    unreadable: t('Unreadable'),
  })[type];

function Name({ text, onClick }: { text: string; onClick?: () => void }) {
  const name = <bdi className="message">{text}</bdi>;
  return onClick ? (
    <Anchor component="button" inherit ta="left" onClick={onClick}>
      {name}
    </Anchor>
  ) : (
    name
  );
}

const openRegister = (volume: Volume, path: string, inPlace: boolean) =>
  openForm(t('Register guest'), {
    action: t('Register'),
    text: t('The folder {path} becomes a guest in vms/. Nothing is copied or started.', { path }),
    fields: [
      {
        key: 'name',
        label: t('Name'),
        placeholder: t('As the source'),
        check: checkName,
        hidden: inPlace,
      },
      { key: 'copy', label: t('New UUID and MAC addresses'), kind: 'switch' },
    ],
    submit: async ({ name, copy }) => {
      const args = { volume: volume.uuid, path, name, new_identity: Boolean(copy) };
      const { guest } = await change('guest.register', args);
      notifyDone(t('{name} is registered', { name: guest }));
    },
  });

interface Props {
  volume: Volume;
  inventory: Inventory;
}

/** Returns the label and the action of an entry's button. */
function actionOf({ volume, inventory }: Props, listing: Listing, entry: Entry) {
  const path = [listing.path, entry.name].filter(Boolean).join('/');
  const inPlace = listing.path === 'vms';
  const isHere = inventory.hosts.some(({ name, self }) => self && volume.hosts.includes(name));
  const guest = inventory.guests.find(
    (one) => one.volume_uuid === volume.uuid && one.name === entry.name,
  );
  const isCopy =
    guest?.errors ?? inventory.guests.some((one) => one !== guest && one.uuid === guest?.uuid);
  if (entry.guest && !path.startsWith('.') && (!inPlace || isCopy))
    return [t('Register'), () => openRegister(volume, path, inPlace)] as const;
  if (entry.type === 'file' && /\.(vmx|ovf|ova)$/i.test(path) && isHere && isAdministrator())
    return [t('Import'), () => openImport(inventory, `${listing.mount_point}/${path}`)] as const;
  return undefined;
}

export function VolumeFiles(props: Props) {
  const [{ parts, from }, setPlace] = useState<{ parts: string[]; from?: string }>({ parts: [] });
  const args = { volume: props.volume.uuid, path: parts.join('/'), from };
  const query = useCall('volume.files', args, { costly: true });
  const visit = (to: string[]) => () => setPlace({ parts: to });
  return (
    <Card>
      <Breadcrumbs fz="sm" style={{ flexWrap: 'wrap' }}>
        {[props.volume.label, ...parts].map((text, index) => (
          <Name key={index} text={text} onClick={visit(parts.slice(0, index))} />
        ))}
      </Breadcrumbs>
      <Loaded from={query}>
        {(listing) => (
          <DataTable
            key={`${listing.path}/${from ?? ''}`}
            rows={listing.entries}
            file="files"
            rowKey={(entry) => entry.name}
            empty={<Empty title={t('This folder is empty')} />}
            tools={
              listing.next && (
                <Button
                  size="xs"
                  variant="default"
                  onClick={() => setPlace({ parts, from: listing.next })}
                >
                  {t('Continue at {name}', { name: listing.next })}
                </Button>
              )
            }
            columns={(column) => [
              column.text(
                t('Name'),
                (entry) => entry.name,
                ({ name, type, target }) => (
                  <Name
                    text={target ? `${name} → ${target}` : name}
                    onClick={type === 'directory' ? visit([...parts, name]) : undefined}
                  />
                ),
              ),
              column.text(t('Type'), typeLabel),
              column.number(t('Size'), (entry) => entry.size_bytes),
              column.number(t('Used'), (entry) => entry.used_bytes),
              column.time(t('Modified'), (entry) => entry.modified_ms),
            ]}
            rowTools={(entry) => {
              const [label, onClick] = actionOf(props, listing, entry) ?? [];
              return (
                label && (
                  <Button size="compact-xs" variant="default" onClick={onClick}>
                    {label}
                  </Button>
                )
              );
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
