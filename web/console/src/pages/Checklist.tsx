// SPDX-License-Identifier: GPL-2.0-or-later
// The go-live checklist, as botellad computes it.
import { Text } from '@mantine/core';
import { Cpu, RotateCw } from 'lucide-react';
import { Link } from 'wouter';
import { change } from '../api/actions';
import { useCall } from '../api/queries';
import type { Results } from '../api/types';
import { t, type Text as Known } from '../i18n';
import { dialogsAbout } from '../ui/dialogs';
import { Card, ManualLink, State, Tool } from '../ui/parts';
import { Loaded, Unreachable } from '../ui/states';

type Row = Results['cluster.checklist']['rows'][number];

export const useChecklist = () => useCall('cluster.checklist', {}, { costly: true });

/** Title, advice, and a page of the console or the manual.  Other rows are shown in English. */
const ROWS: Record<string, [Known, Known, string]> = {
  hosts: ['Each host is healthy', 'Follow the advice in these findings.', 'runbooks.md'],
  alarms: ['No alarm is active', 'Follow their runbooks, and acknowledge notices.', '/alarms'],
  kvm: [
    'No host can fall back to emulation',
    'Require KVM on all hosts. A host that loses it then starts no guests.',
    'hardware.md#kvm-and-emulation',
  ],
  qualified: [
    'The array is qualified',
    'Qualify it on a spare LUN, with all of its paths.',
    '/setup/steps',
  ],
  fencing: [
    'A failed host is fenced',
    'Create a volume. If its LUN cannot fence, add a watchdog.',
    '/volumes',
  ],
  plan: [
    'Every guest can fail over',
    'Start the guests, and remove the obstacles in the failover plan.',
    '/failover/plan',
  ],
  failover: [
    'A failover has worked',
    'Cut the power of a host that runs a test guest.',
    'failover.md',
  ],
  successors: [
    'Each duty has a successor',
    'Appoint a second manager, and give it the key of the CA.',
    '/setup/steps',
  ],
  backups: [
    'Every guest is backed up',
    'Cover all guests with a job, and run it once.',
    '/backups/jobs',
  ],
  restore: ['The backups are verified', 'Verify a restore point of each target.', '/backups/jobs'],
  witness: [
    'Each second site has a witness',
    'At both sites, add a target at a third place, and make it the witness.',
    'sites.md#a-witness',
  ],
  notifications: [
    'Alarms are sent',
    'Set up notifications, and test them.',
    '/admin/notifications',
  ],
  logins: [
    'Administrators have their own logins, with a second factor',
    'Grant the role to each of them, and require one-time codes.',
    '/admin/logins',
  ],
  firewall: ['Each host has a firewall', 'Load the rules of botella.nft.', 'hardening.md#firewall'],
  updates: ['Each host is up to date', 'Check the sources, and upgrade the cluster.', '/hosts'],
  keys: [
    'The keys are kept outside the cluster',
    'Keep copies of each backup key, and of /etc/botella/pki/ca.key.',
    'rebuild.md',
  ],
};

const requireKvm = () =>
  dialogsAbout('hardware.md#kvm-and-emulation').confirm(
    t('Require KVM'),
    t('Require KVM on all hosts. A host that loses it then starts no guests.'),
    async () => {
      const { incomplete } = await change('host.require_kvm', { all: true });
      if (incomplete) throw new Error(incomplete.message);
    },
  );

function Item({ row }: { row: Row }) {
  const [title, advice, place] = ROWS[row.id] ?? [];
  const needsWork = row.state === 'open' || row.state === 'manual';
  return (
    <li className="step">
      <State state={row.state === 'unknown' ? 'unknown' : `item-${row.state}`} />
      <div className="message">
        <Text size="sm" fw={600}>
          {title ? t(title) : row.title}
        </Text>
        {needsWork && <Text size="sm">{advice ? t(advice) : row.advice}</Text>}
        {row.state !== 'manual' &&
          row.findings.map((finding) => (
            <Text key={finding} size="xs" c="dimmed">
              {finding}
            </Text>
          ))}
      </div>
      {needsWork && row.id === 'kvm' && (
        <Tool icon={Cpu} label={t('Require KVM')} onClick={requireKvm} />
      )}
      {needsWork && place?.startsWith('/') && <Link href={place}>{t('Go there')}</Link>}
      {needsWork && place?.includes('.md') && <ManualLink section={place} label={t('Manual')} />}
    </li>
  );
}

export function Checklist() {
  const query = useChecklist();
  const rows = query.data?.rows ?? [];
  const count = rows.filter((row) => row.state === 'done').length;
  return (
    <Card
      title={query.data ? t('{count} of {total} done', { count, total: rows.length }) : undefined}
      actions={
        <Tool icon={RotateCw} label={t('Check again')} onClick={() => void query.refetch()} />
      }
    >
      <Loaded from={query}>
        {({ unreachable }) => (
          <>
            <Unreachable hosts={unreachable} />
            <ul className="steps">
              {rows.map((row) => (
                <Item key={row.id} row={row} />
              ))}
            </ul>
          </>
        )}
      </Loaded>
    </Card>
  );
}
