// SPDX-License-Identifier: GPL-2.0-or-later
// How old a guest's newest backup and its replicas are.
import { useQueries } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { call } from '../api/client';
import { useCall } from '../api/queries';
import type { Guest } from '../api/types';
import { t } from '../i18n';
import { dateTime, duration } from '../lib/format';
import { Card, Facts } from '../ui/parts';

const judged = (text: string, isBad: boolean) => (
  <span className="state" data-tone={isBad ? 'bad' : 'good'}>
    {text}
  </span>
);

function useLastBackup({ uuid }: Guest): ReactNode {
  const list = useCall('job.list', {}, { costly: true });
  const jobs = useQueries({
    queries: (list.data?.jobs ?? [])
      .filter(({ settings }) => settings.to)
      .map(({ job }) => ({
        queryKey: ['job.show', { job }],
        queryFn: () => call('job.show', { job }),
        refetchInterval: 60_000,
        meta: { costly: true },
      })),
  });
  if (!list.data || jobs.some(({ data }) => !data)) return t('Unknown');
  const [last] = jobs
    .flatMap(({ data }) => data?.guests ?? [])
    .filter((one) => one.uuid?.toLowerCase() === uuid.toLowerCase())
    .sort((a, b) => (b.last_good_ms ?? 0) - (a.last_good_ms ?? 0));
  if (!last)
    return jobs.some(({ data }) => (data?.guests_total ?? 0) > (data?.guests?.length ?? 0))
      ? t('Unknown')
      : t('No job backs it up');
  return judged(
    last.last_good_ms ? dateTime(last.last_good_ms) : t('Never'),
    !last.last_good_ms || last.too_old || last.damaged,
  );
}

export function Protection({ guest }: { guest: Guest }) {
  const status = useCall('site.status', {}, { costly: true, every: 10_000 }).data;
  const replicas = status?.guests.filter(
    (one) => one.guest_uuid.toLowerCase() === guest.uuid.toLowerCase(),
  );
  const ages = replicas?.map(({ site, age_ms: age, rpo_ms: rpo }) => (
    <div key={site}>{judged(`${duration(age)} · ${site}`, (age ?? Infinity) > rpo)}</div>
  ));
  return (
    <Card title={t('Protection')}>
      <Facts
        rows={[
          [t('Last backup by a job'), useLastBackup(guest)],
          [
            t('Age of the replica'),
            ages?.length ? ages : ages ? t('Not replicated') : t('Unknown'),
          ],
        ]}
      />
    </Card>
  );
}
