// SPDX-License-Identifier: GPL-2.0-or-later
import { Text } from '@mantine/core';
import { useState, type ReactNode } from 'react';
import { startTask } from '../api/actions';
import type { Inventory } from '../api/inventory';
import { useOnce } from '../api/queries';
import type { Arguments, Results, SourceMachine } from '../api/types';
import { useNetworks } from '../guest/devices';
import { t } from '../i18n';
import { bytes } from '../lib/format';
import { dialogsAbout, Form } from '../ui/dialogs';
import { checkName, checkSize, resolve, type Field, type Values } from '../ui/Fields';
import { Card } from '../ui/parts';
import { Empty, Loaded, Notice } from '../ui/states';
import { Wizard, type Step } from '../ui/Wizard';
import { volumeField } from './create';
import { NewGuests } from './deploy';

const { openDialog } = dialogsAbout('from-vmware.md');

const toArgs = ({ source = '', all, new_identity: renew, memory, ...rest }: Values) => ({
  ...rest,
  source,
  all: Boolean(all),
  new_identity: Boolean(renew),
  conf: { memory },
});

type Finding = Results['guest.import']['guests'][number];

function pathOf({ file, path }: Finding['disks'][number]) {
  if (path === 'lun') return t('{file} comes from its LUN', { file });
  return path === 'https'
    ? t('{file} comes by HTTPS', { file })
    : t('{file} comes from an export', { file });
}

function Course({ guest }: { guest: Finding }) {
  const { disks, cold, answered, expected_downtime_ms: ms } = guest;
  const lines = disks.filter(({ path }) => path).map(pathOf);
  if (ms !== undefined) {
    const seconds = Math.ceil(ms / 1000);
    if (cold) lines.push(t('All of it is copied while it is down.'));
    lines.push(t('Expected downtime: {seconds} s, plus shutdown and boot', { seconds }));
  }
  if (answered !== undefined)
    lines.push(
      answered
        ? t('The guest has answered.')
        : t('It was started, but has not answered: check its console.'),
    );
  return lines.map((line) => <Text key={line}>{line}</Text>);
}

export function Findings({ result }: { result: Results['guest.import'] }) {
  return (
    <>
      {result.guests.map(({ conf = {}, notes = [], ...guest }) => (
        <Card key={guest.name} title={guest.name}>
          <Course guest={{ ...guest, notes }} />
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

const thisHost = ({ hosts }: Inventory) => hosts.find((one) => one.self)?.name ?? '';
const destinationField = (inventory: Inventory) =>
  volumeField(inventory.volumes.filter((volume) => volume.hosts.includes(thisHost(inventory))));

function DryRun({ args }: { args: Arguments['guest.import'] }) {
  return (
    <Loaded from={useOnce('guest.import', { ...args, dry_run: true })}>
      {(result) => <Findings result={result} />}
    </Loaded>
  );
}

export function openImport(inventory: Inventory, source?: string) {
  const host = thisHost(inventory);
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
          initial: source,
          required: true,
        },
        { key: 'all', label: t('All guests of a datastore or vApp'), kind: 'switch' },
        { key: 'guest', label: t('Guest in the datastore or vApp'), hidden: Boolean(all) },
      ],
    },
    {
      title: t('Destination'),
      fields: [
        destinationField(inventory),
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
      review={(values) => <DryRun args={toArgs(values)} />}
      submit={(values) => startTask('guest.import', toArgs(values))}
      success={t('Imported')}
      after={(result) => <NewGuests result={result} />}
    />,
    true,
  );
}

function guestField(machine: SourceMachine, index: number, all: boolean): Field {
  const { name, path, tags, vcpus, memory_mib: memory, disks, problems = [] } = machine;
  const size = disks.reduce((sum, disk) => sum + (disk.capacity_bytes ?? 0), 0);
  const facts = [path, tags, `${vcpus} vCPU`, bytes(memory * 2 ** 20), size > 0 && bytes(size)];
  return {
    key: `guest${index}`,
    label: name,
    kind: 'switch',
    initial: problems.length > 0 || !all ? '' : 'yes',
    help: [...facts, ...problems].filter(Boolean).join(' · '),
  };
}

const datastoreSwitches = (): Field[] => [
  { key: 'new_identity', label: t('New UUID and MAC addresses'), kind: 'switch' },
  {
    key: 'ignore_locks',
    label: t('Ignore the locks of a crashed ESXi host'),
    help: t('Only if no ESXi host runs these guests'),
    kind: 'switch',
  },
];

interface DatastoreProps {
  inventory: Inventory;
  source: string;
}

interface GuestsProps {
  inventory: Inventory;
  machines: SourceMachine[];
  /** All guests without a problem are selected at first. */
  all: boolean;
  /** The fields of this kind of source, and the arguments for them. */
  options: Field[];
  argsOf: (values: Values) => Arguments['guest.import'];
  /** No guest is created, so no network is asked for. */
  undoes?: boolean;
  action: string;
  success: string;
  after: (result: unknown) => ReactNode;
}

export function GuestsWizard(props: GuestsProps) {
  const { inventory, machines, all, options, argsOf, undoes, ...rest } = props;
  const [latest, setLatest] = useState<Values>({});
  const { volume } = resolve([destinationField(inventory)], latest);
  const choices = useNetworks(inventory.volumes.find(({ uuid }) => uuid === volume)?.zone);
  const guestFields = machines.map((machine, index) => guestField(machine, index, all));
  const chosen = (values: Values) => machines.filter((_, index) => values[`guest${index}`]);
  const networks = [
    ...new Set(machines.flatMap(({ nics }) => nics.flatMap(({ network }) => network ?? []))),
  ];
  const steps = (typed: Values): Step[] => {
    const guests = chosen(resolve(guestFields, typed));
    const used = undoes ? [] : guests.flatMap(({ nics }) => nics);
    const complaint = guests.length > 0 ? undefined : t('Select at least one guest.');
    return [
      { title: t('Guests'), fields: guestFields, complaint },
      {
        title: t('Destination'),
        fields: [
          destinationField(inventory),
          ...networks.map((network, index) => ({
            key: `network${index}`,
            label: t('Network for {name}', { name: network }),
            ...choices,
            required: true,
            hidden: !used.some((nic) => nic.network === network),
          })),
          ...options,
        ],
      },
    ];
  };
  const args = (values: Values) => ({
    ...argsOf(values),
    volume: values.volume,
    all: true,
    only: chosen(values).map(({ path, name }) => path ?? name),
    network:
      networks
        .flatMap((network, index) => {
          const to = values[`network${index}`];
          return to ? `${network.replaceAll(',', '\\,')}=${to}` : [];
        })
        .join(',') || undefined,
  });
  return (
    <Wizard
      steps={steps}
      {...rest}
      review={(values) => <DryRun args={args(values)} />}
      submit={(values) => startTask('guest.import', args(values))}
      onChange={setLatest}
    />
  );
}

function Datastore({ inventory, source }: DatastoreProps) {
  const [extents, setExtents] = useState<string>();
  const query = useOnce('import.inspect', { source, extents });
  if (query.error)
    return (
      <Form
        stay
        action={t('Try again')}
        fields={[
          {
            key: 'extents',
            label: t('Other LUNs of the datastore'),
            help: t('Separated by commas'),
            initial: extents,
          },
        ]}
        submit={async (values) => {
          if (values.extents === extents) await query.refetch();
          setExtents(values.extents);
        }}
      >
        <Notice>{query.error.message}</Notice>
      </Form>
    );
  return (
    <Loaded from={query}>
      {({ guests = [] }) =>
        guests.length > 0 ? (
          <GuestsWizard
            all
            inventory={inventory}
            machines={guests}
            options={datastoreSwitches()}
            argsOf={(values) => ({
              source,
              extents,
              new_identity: Boolean(values.new_identity),
              ignore_locks: Boolean(values.ignore_locks),
            })}
            action={t('Import')}
            success={t('Imported')}
            after={(result) => <NewGuests result={result} />}
          />
        ) : (
          <Empty title={t('No guests')} />
        )
      }
    </Loaded>
  );
}

/** Lists the guests of a VMFS LUN, and imports those that are chosen. */
export const openDatastoreImport = (inventory: Inventory, source: string) =>
  openDialog(t('Import from VMFS'), <Datastore inventory={inventory} source={source} />, true);
