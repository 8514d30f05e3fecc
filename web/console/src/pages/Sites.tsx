// SPDX-License-Identifier: GPL-2.0-or-later
// The paired sites: what is replicated to each, its replicas here, and the recovery commands.
import { Text } from '@mantine/core';
import {
  Archive,
  ArrowRightLeft,
  FlaskConical,
  History,
  KeyRound,
  LifeBuoy,
  Link2,
  Pencil,
  Plus,
  RefreshCw,
  Trash2,
  Undo2,
} from 'lucide-react';
import { attempt, change, startTask } from '../api/actions';
import { call } from '../api/client';
import type { Inventory } from '../api/inventory';
import { useCall } from '../api/queries';
import { isAdministrator } from '../api/rights';
import type { Arguments, Site } from '../api/types';
import { t } from '../i18n';
import { stateLabel } from '../i18n/labels';
import { duration, number } from '../lib/format';
import { DataTable } from '../ui/DataTable';
import { dialogsAbout } from '../ui/dialogs';
import type { Field, Values } from '../ui/Fields';
import { Card, IconTool, State, Tool } from '../ui/parts';
import { Empty, Loaded, Notice } from '../ui/states';
import { editSite, invite, pair } from '../wizards/pairing';
import { Reports, showReport } from './SiteReports';

const { confirm, openDialog, openForm } = dialogsAbout('sites.md');

/** An empty form selects nothing: all guests must be asked for. */
const selector = (): Field[] => [
  { key: 'guests', label: t('Guests'), help: t('Separated by commas'), half: true },
  { key: 'tag', label: t('Tag'), half: true },
  { key: 'all', label: t('All guests'), kind: 'switch' },
];
const selected = ({ guests, tag, all }: Values) => ({
  guests: guests?.split(/[\s,]+/),
  tag,
  all: !!all,
});
const atPoint = (): Field[] => [
  { key: 'at', label: t('Earlier point'), placeholder: t('Default: the newest') },
  { key: 'newest', label: t('The newest point of each, even in a group'), kind: 'switch' },
];
const forceStop = (): Field => ({
  key: 'force',
  label: t('Stop guests that do not shut down in time'),
  kind: 'switch',
});

type Recovery = `site.${'test' | 'failover' | 'switchover' | 'failback' | 'demote' | 'remove'}`;

async function recover<Name extends Recovery>(name: Name, args: Arguments[Name]) {
  showReport({ id: await startTask(name, args), call: name });
}

const protect = (site: string) =>
  openForm(t('Protect guests'), {
    action: t('Protect'),
    fields: [
      ...selector(),
      { key: 'group', label: t('The guests with the tag share each point'), kind: 'switch' },
      {
        key: 'rpo',
        label: t('Objective'),
        help: t('The recovery point objective (RPO): how old a replica may be'),
        initial: '1min',
      },
    ],
    submit: (values) =>
      change('site.protect', { site, ...selected(values), group: !!values.group, rpo: values.rpo }),
  });

const switchOver = (site: string) =>
  openForm(t('Switch over'), {
    action: t('Switch over'),
    danger: true,
    text: t('The guests are shut down here, and started at {site}.', { site }),
    fields: [...selector(), forceStop()],
    submit: (values) =>
      recover('site.switchover', { site, ...selected(values), force: !!values.force }),
  });

const failBack = (site: string) =>
  openForm(t('Fail back'), {
    action: t('Fail back'),
    danger: true,
    text: t('All guests that came from {site} are shut down here, and started there.', { site }),
    fields: [forceStop()],
    submit: ({ force }) => recover('site.failback', { site, force: !!force }),
  });

const failOver = (site: string) =>
  openForm(t('Fail over'), {
    action: t('Fail over'),
    danger: true,
    text: t(
      'The replicas start without what was written after their point. If {site} is alive but cut off, the guests run twice.',
      { site },
    ),
    fields: [
      ...selector(),
      ...atPoint(),
      { key: 'deleted', label: t('Also the replicas of deleted guests'), kind: 'switch' },
      { key: 'as', label: t('New name') },
      { key: 'start_all', label: t('Also start the guests that were stopped'), kind: 'switch' },
      { key: 'no_start', label: t('Start no guest'), kind: 'switch' },
      { key: 'force', label: t('Even if the guests still run there'), kind: 'switch' },
    ],
    submit: (values) =>
      recover('site.failover', {
        site,
        ...selected(values),
        at: values.at,
        newest: !!values.newest,
        deleted: values.deleted ? true : undefined,
        as: values.as,
        start_all: !!values.start_all,
        no_start: !!values.no_start,
        force: !!values.force,
      }),
  });

const test = (site: string) =>
  openForm(t('Test'), {
    action: t('Test'),
    text: t('Clones of the replicas boot on the test networks, and are then deleted.'),
    fields: [
      ...selector(),
      ...atPoint(),
      { key: 'deleted', label: t('Also the replicas of deleted guests'), kind: 'switch' },
      { key: 'expect', label: t('Text on the console'), initial: 'login:', half: true },
      { key: 'timeout', label: t('Time limit'), initial: '10min', half: true },
      { key: 'keep', label: t('Leave the clones running'), kind: 'switch' },
    ],
    submit: (values) =>
      recover('site.test', {
        site,
        ...selected(values),
        at: values.at,
        newest: !!values.newest,
        deleted: values.deleted ? true : undefined,
        expect: values.expect === 'login:' ? undefined : values.expect,
        timeout: values.timeout,
        keep: !!values.keep,
      }),
  });

const sync = (site: string) =>
  openForm(t('Replicate'), {
    action: t('Replicate'),
    fields: [
      { key: 'guest', label: t('Guest'), required: true },
      { key: 'compare', label: t('Compare all data at both sites'), kind: 'switch' },
    ],
    submit: ({ guest = '', compare }) =>
      startTask('site.sync', { site, guest, compare: !!compare }),
  });

const demote = (site: string) =>
  openForm(t('Demote'), {
    action: t('Demote'),
    danger: true,
    text: t(
      'These stopped guests become replicas of the guests at {site}. Their present state is kept as a point.',
      { site },
    ),
    fields: selector(),
    submit: (values) => recover('site.demote', { site, ...selected(values) }),
  });

const removeReplica = (site: string, uuid: string, name: string, at?: string) =>
  confirm(
    t('Delete'),
    at
      ? t('Permanently delete the point {at} of {name}?', { at, name })
      : t('Permanently delete the replica {name} with all its points?', { name }),
    () => recover('site.remove', { site, guests: [uuid], at }),
  );

type Rule = Site['rules'][number];

const useReplicas = (site: string) =>
  useCall('site.replicas', { site }, { costly: true, every: 10_000 });

function Rules({ site: { site, rules }, inventory }: { site: Site; inventory: Inventory }) {
  const replicas = useReplicas(site).data?.replicas;
  // A rule names its guest by UUID.  After a switchover, that is a replica here.
  const guestName = (id: string) =>
    inventory.guests.find(({ uuid }) => uuid === id)?.name ??
    replicas?.find(({ uuid }) => uuid === id)?.guest ??
    id;
  const ruleLabel = ({ kind, name = '', group }: Rule) => {
    if (kind === 'tag') return `${group ? t('Group') : t('Tag')} ${name}`;
    return kind === 'all' ? t('All guests') : `${t('Guest')} ${guestName(name)}`;
  };
  const remove = ({ kind, name = '' }: Rule, label: string) =>
    confirm(t('Delete'), `${label}\n\n${t('Delete this rule? The replicas are kept.')}`, () =>
      change('site.unprotect', {
        site,
        guests: kind === 'guest' ? [name] : undefined,
        tag: kind === 'tag' ? name : undefined,
        all: kind === 'all',
      }),
    );
  if (rules.length === 0) return null;
  return (
    <DataTable
      rows={rules}
      rowKey={(rule) => `${rule.kind}/${rule.name ?? ''}`}
      rowTools={
        isAdministrator()
          ? (rule) => (
              <IconTool
                icon={Trash2}
                label={t('Delete')}
                onClick={() => remove(rule, ruleLabel(rule))}
              />
            )
          : undefined
      }
      empty={null}
      columns={(column) => [
        column.text(t('Rule'), ruleLabel),
        column.number(t('Objective'), (rule) => rule.rpo_ms, duration),
        column.text(t('At the other site'), (rule) => rule.away?.join(', ')),
      ]}
    />
  );
}

const streamState = (state: string) => (state === 'ok' ? 'up-to-date' : `replica-${state}`);

function canStart({ startable }: { startable?: string }) {
  if (startable === 'yes') return t('Yes');
  return startable === 'no' ? t('No') : t('Unknown');
}

function Outgoing({ site }: { site: string }) {
  return (
    <Loaded from={useCall('site.status', {}, { every: 2000 })}>
      {({ guests }) => (
        <DataTable
          rows={guests.filter((guest) => guest.site === site)}
          rowKey={(guest) => `${guest.guest_uuid}/${guest.host}`}
          empty={<Empty title={t('No guest is replicated to this site')} />}
          columns={(column) => [
            column.text(t('Guest'), (guest) => guest.guest),
            column.text(
              t('State'),
              (guest) => stateLabel(streamState(guest.state)),
              (guest) => <State state={streamState(guest.state)} />,
            ),
            column.number(t('Age of the replica'), (guest) => guest.age_ms, duration),
            column.number(t('Objective'), (guest) => guest.rpo_ms, duration),
            column.text(t('Can start there'), canStart),
            column.text(t('Details'), (guest) => guest.error ?? guest.obstacle),
          ]}
        />
      )}
    </Loaded>
  );
}

async function showPoints(site: string, replica: string) {
  const [found] = (await call('site.replicas', { site, replica })).replicas;
  const snapshots = (found?.snapshots ?? []).map((one) => ({ ...one, point: one.snapshot }));
  openDialog(
    found?.guest ?? replica,
    <DataTable
      rows={[...(found?.points ?? []), ...snapshots]}
      rowKey={(point) => point.point}
      rowTools={({ point }) =>
        isAdministrator() &&
        point !== found?.points?.[0]?.point && (
          <IconTool
            icon={Trash2}
            label={t('Delete')}
            onClick={() => removeReplica(site, replica, found?.guest ?? replica, point)}
          />
        )
      }
      empty={null}
      columns={(column) => [
        column.text(t('Point'), (point) => point.point),
        column.time(t('Time'), (point) => point.time_ms),
        column.text(t('Snapshot'), (point) => point.snapshot),
      ]}
    />,
    true,
  );
}

function Replicas({ site }: { site: string }) {
  return (
    <Loaded from={useReplicas(site)}>
      {({ replicas }) => (
        <DataTable
          rows={replicas}
          rowKey={(replica) => replica.uuid}
          rowTools={({ guest, uuid }) => (
            <>
              <IconTool
                icon={History}
                label={t('Points')}
                onClick={() => attempt(guest, showPoints(site, uuid))}
              />
              {isAdministrator() && (
                <IconTool
                  icon={Trash2}
                  label={t('Delete')}
                  onClick={() => removeReplica(site, uuid, guest)}
                />
              )}
            </>
          )}
          empty={<Empty title={t('No replicas received from {site}', { site })} />}
          columns={(column) => [
            column.text(t('Replica'), (replica) => replica.guest),
            column.text(t('Volume'), (replica) =>
              [...new Set([replica.volume, ...Object.values(replica.volumes ?? {})])].join(', '),
            ),
            column.time(t('Current as of'), (replica) => replica.current_ms),
            column.number(t('Points'), (replica) => replica.point_count, number),
            column.time(t('Deleted'), (replica) => replica.deleted_ms),
            column.text(t('Can start here'), canStart),
            column.text(t('Details'), (replica) => replica.error ?? replica.obstacle),
          ]}
        />
      )}
    </Loaded>
  );
}

function SiteTools({ one, inventory }: { one: Site; inventory: Inventory }) {
  const { site } = one;
  const isEmpty = useReplicas(site).data?.replicas.length === 0;
  return (
    <>
      {' '}
      <Tool icon={Plus} label={t('Protect guests')} onClick={() => protect(site)} />
      <Tool icon={ArrowRightLeft} label={t('Switch over')} onClick={() => switchOver(site)} />
      <Tool icon={Undo2} label={t('Fail back')} onClick={() => failBack(site)} />
      <Tool icon={FlaskConical} label={t('Test')} disabled={isEmpty} onClick={() => test(site)} />
      <Tool
        icon={LifeBuoy}
        label={t('Fail over')}
        disabled={isEmpty}
        onClick={() => failOver(site)}
      />
      <IconTool icon={RefreshCw} label={t('Replicate')} onClick={() => sync(site)} />
      <IconTool icon={Archive} label={t('Demote')} onClick={() => demote(site)} />
      <IconTool icon={Pencil} label={t('Edit')} onClick={() => editSite(inventory, one)} />
      <IconTool
        icon={Trash2}
        label={t('Unpair')}
        onClick={() =>
          confirm(
            t('Unpair'),
            t('End all replication to and from {site}? The replicas are kept.', { site }),
            () => change('site.unpair', { site }),
          )
        }
      />
    </>
  );
}

export function Sites({ inventory }: { inventory: Inventory }) {
  const admin = isAdministrator();
  return (
    <Loaded from={useCall('site.list', {})}>
      {({ sites }) => (
        <div className="column">
          {admin && (
            <div className="row end">
              <Tool icon={KeyRound} label={t('Invite a site')} onClick={() => invite(inventory)} />
              <Tool icon={Link2} label={t('Pair with a site')} onClick={() => pair(inventory)} />
            </div>
          )}
          {sites.length === 0 && <Empty icon={Link2} title={t('No site is paired')} />}
          {sites.map((one) => (
            <Card
              key={one.site}
              title={one.site}
              actions={admin && <SiteTools one={one} inventory={inventory} />}
            >
              {one.error && <Notice>{one.error}</Notice>}
              {one.state === 'invited' && (
                <Text size="sm">{t('The site has not used its token.')}</Text>
              )}
              {one.state === 'expired' && (
                <Notice color="yellow">
                  {t('Its token has expired. Unpair the site, and invite it again.')}
                </Notice>
              )}
              <Rules site={one} inventory={inventory} />
              <Outgoing site={one.site} />
              <Replicas site={one.site} />
              <Reports site={one.site} />
            </Card>
          ))}
        </div>
      )}
    </Loaded>
  );
}
