// SPDX-License-Identifier: GPL-2.0-or-later
// The active alarms: of which object they are, how bad, and who has acknowledged them.
import type { Alarm } from '../i18n/notices';
import { hostState, type Inventory } from './inventory';
import { useCall } from './queries';
import type { Guest, Host, Alarm as Listed } from './types';

export type KnownAlarm = Alarm & Partial<Pick<Listed, 'since_ms' | 'runbook' | 'acknowledged'>>;
export type Subject = { guest: Guest } | { host: string } | { volume: string };

const rank = ({ severity }: Alarm) => (severity === 'critical' ? 0 : severity === 'info' ? 2 : 1);

export const toneOf = (alarms: Alarm[]) =>
  (['bad', 'warning', 'link'] as const)[Math.min(...alarms.map(rank))];

function isAbout({ subjects = [], host, values = {} }: Alarm, of: Subject) {
  if ('guest' in of)
    return subjects.some(
      (one) => one.guest === of.guest.name && one.volume_uuid === of.guest.volume_uuid,
    );
  if ('volume' in of) return subjects.some((one) => !one.guest && one.volume_uuid === of.volume);
  // The host among the subjects is the one that reports it.
  if ('which' in values) return values.which === of.host;
  const named = subjects.filter((one) => one.host ?? one.guest ?? one.job);
  return named.length > 0 ? named.some((one) => one.host === of.host) : host === of.host;
}

export const alarmsAbout = <One extends Alarm>(alarms: One[], of: Subject) =>
  alarms.filter((alarm) => isAbout(alarm, of));

/** The most urgent first.  The status has an alarm at once; alarm.list has the rest. */
export function useAlarms({ alarms }: Inventory): KnownAlarm[] {
  const listed = useCall(
    'alarm.list',
    {},
    { enabled: alarms.length > 0, costly: true, every: 5000 },
  ).data?.alarms;
  const byId = new Map(listed?.map((one) => [one.id, one]));
  return alarms
    .map((alarm): KnownAlarm => ({ ...byId.get(alarm.id ?? ''), ...alarm }))
    .sort(
      (a, b) =>
        Number(Boolean(a.acknowledged)) - Number(Boolean(b.acknowledged)) || rank(a) - rank(b),
    );
}

/** For display: a host with a critical alarm is not green. */
export const shownHostState = ({ alarms }: Inventory, host: Host) =>
  hostState(host) === 'alive' && toneOf(alarmsAbout(alarms, { host: host.name })) === 'bad'
    ? 'critical'
    : hostState(host);
