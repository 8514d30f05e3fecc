// SPDX-License-Identifier: GPL-2.0-or-later
// Alarms wherever they appear: in the header, beside an object's name, and in lists.
import { Text } from '@mantine/core';
import { Bell, CircleCheck, Info, OctagonAlert, TriangleAlert } from 'lucide-react';
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { alarmsAbout, toneOf, useAlarms, type KnownAlarm, type Subject } from '../api/alarms';
import type { Inventory } from '../api/inventory';
import { t } from '../i18n';
import { alarmText, type Alarm } from '../i18n/notices';
import { dateTime } from '../lib/format';
import { Card, ManualLink } from './parts';

const ICONS = { bad: OctagonAlert, warning: TriangleAlert, link: Info };
const SHOWN = 5;

/** The symbol of the worst of them, if there are any. */
export function AlarmMark({ alarms }: { alarms: Alarm[] }) {
  const tone = toneOf(alarms);
  if (!tone) return null;
  const Icon = ICONS[tone];
  const labels = { bad: t('Critical'), warning: t('Warning'), link: t('Information') };
  return (
    <span
      className="mark"
      role="img"
      aria-label={labels[tone]}
      title={alarms.map(alarmText).join('\n')}
    >
      <Icon size={15} color={`var(--${tone})`} />
    </span>
  );
}

export function AlarmBadge({ inventory }: { inventory: Inventory }) {
  const open = useAlarms(inventory).filter((alarm) => !alarm.acknowledged);
  const label = t('Alarms: {count} not acknowledged', { count: open.length });
  return (
    <Link href="/alarms" className="bell" data-tone={toneOf(open)} aria-label={label} title={label}>
      <Bell size={16} />
      {open.length || null}
    </Link>
  );
}

export function AlarmRow({ alarm, children }: { alarm: KnownAlarm; children?: ReactNode }) {
  const { acknowledged: ack, since_ms: since } = alarm;
  const notes = [
    since && t('Since {time}', { time: dateTime(since) }),
    ack && t('Acknowledged by {user}, {time}', { user: ack.user, time: dateTime(ack.time_ms) }),
    ack?.comment,
  ];
  return (
    <div className="alarm">
      <AlarmMark alarms={[alarm]} />
      <div className="message">
        {alarmText(alarm)}
        <Text size="xs" c="dimmed">
          {notes.filter(Boolean).join(' · ')}
        </Text>
      </div>
      <div className="row end">
        {children ?? (alarm.runbook && <ManualLink section={alarm.runbook} label={t('Runbook')} />)}
      </div>
    </div>
  );
}

/** The most urgent alarms of the cluster; or of an object, if that has any. */
export function AlarmCard({ inventory, of }: { inventory: Inventory; of?: Subject }) {
  const all = useAlarms(inventory);
  const alarms = of ? alarmsAbout(all, of) : all;
  if (of && alarms.length === 0) return null;
  const more = alarms.length > SHOWN ? ` (${alarms.length})` : '';
  return (
    <Card
      title={t('Alarms')}
      actions={alarms.length > 0 && <Link href="/alarms">{t('All alarms') + more}</Link>}
    >
      {alarms.length === 0 && (
        <div className="alarm">
          <CircleCheck size={17} color="var(--good)" />
          {t('No alarms')}
        </div>
      )}
      {alarms.slice(0, SHOWN).map((alarm, index) => (
        <AlarmRow key={index} alarm={alarm} />
      ))}
    </Card>
  );
}
