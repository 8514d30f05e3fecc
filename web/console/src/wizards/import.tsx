// SPDX-License-Identifier: GPL-2.0-or-later
import { Text } from '@mantine/core';
import { startTask } from '../api/actions';
import type { Inventory } from '../api/inventory';
import { useOnce } from '../api/queries';
import type { Results } from '../api/types';
import { t } from '../i18n';
import { openDialog } from '../ui/dialogs';
import { checkName, checkSize, type Values } from '../ui/Fields';
import { Card } from '../ui/parts';
import { Loaded, Notice } from '../ui/states';
import { Wizard, type Step } from '../ui/Wizard';
import { volumeField } from './create';
import { NewGuests } from './deploy';

const toArgs = ({ source = '', all, new_identity: renew, memory, ...rest }: Values) => ({
  ...rest,
  source,
  all: Boolean(all),
  new_identity: Boolean(renew),
  conf: { memory },
});

function Findings({ result }: { result: Results['guest.import'] }) {
  return (
    <>
      {result.guests.map(({ name, conf = {}, notes = [] }) => (
        <Card key={name} title={name}>
          <Text className="code message" c="dimmed">
            {Object.entries(conf)
              .map(([key, value]) => `${key}=${value}`)
              .join('  ')}
          </Text>
          {notes.length > 0 && (
            <ul className="plain">
              {notes.map((note) => (
                <li key={note}>{note}</li>
              ))}
            </ul>
          )}
        </Card>
      ))}
      {result.failed?.map(({ name, message }) => (
        <Notice key={name} title={name}>
          {message}
        </Notice>
      ))}
    </>
  );
}

function DryRun({ values }: { values: Values }) {
  return (
    <Loaded from={useOnce('guest.import', { ...toArgs(values), dry_run: true })}>
      {(result) => <Findings result={result} />}
    </Loaded>
  );
}

export function openImport(inventory: Inventory) {
  const host = inventory.hosts.find((one) => one.self)?.name ?? '';
  const steps = ({ all }: Values): Step[] => [
    {
      title: t('Source'),
      fields: [
        {
          key: 'source',
          label: t('Path on host {host}', { host }),
          help: t(
            'A .vmx file, OVF, OVA, libvirt XML, a disk image or a VMFS LUN. It is only read.',
          ),
          required: true,
        },
        { key: 'all', label: t('All guests of a datastore or vApp'), kind: 'switch' },
        { key: 'guest', label: t('Guest in the datastore or vApp'), hidden: Boolean(all) },
      ],
    },
    {
      title: t('Destination'),
      fields: [
        volumeField(inventory.volumes.filter((volume) => volume.hosts.includes(host))),
        {
          key: 'name',
          label: t('Name'),
          placeholder: t('As the source'),
          check: checkName,
          hidden: Boolean(all),
          half: true,
        },
        {
          key: 'memory',
          label: t('Memory'),
          placeholder: t('As the source'),
          check: checkSize,
          half: true,
        },
        {
          key: 'network',
          label: t('Network'),
          help: t('One for all adapters, or OLD=NEW,OLD=NEW'),
        },
        { key: 'new_identity', label: t('New UUID and MAC addresses'), kind: 'switch' },
      ],
    },
  ];
  openDialog(
    t('Import'),
    <Wizard
      steps={steps}
      action={t('Import')}
      review={(values) => <DryRun values={values} />}
      submit={(values) => startTask('guest.import', toArgs(values))}
      success={t('Imported')}
      after={(result) => <NewGuests result={result} />}
    />,
    true,
  );
}
