// SPDX-License-Identifier: GPL-2.0-or-later
// One failover, drawn: the phases of the failed host, then one lane per guest.
import { Text } from '@mantine/core';
import { Fragment } from 'react';
import { guestKey } from '../api/inventory';
import type { Failover, Guest } from '../api/types';
import { t } from '../i18n';
import { dateTime, duration } from '../lib/format';
import { Card, GuestLink, State } from '../ui/parts';

interface Phase {
  label: string;
  color: string;
  from: number;
  to: number;
}
interface Lane {
  label: string;
  phases: Phase[];
}

/** Times become milliseconds since the failure.  A phase that lacks an end is left out. */
function lanesOf({ times = {}, guests = {}, zero_ns: zero, host }: Failover): Lane[] {
  const phase = (label: string, color: string, from?: number, to?: number): Phase[] =>
    from && to
      ? [
          {
            label,
            color: `var(--mantine-color-${color}-6)`,
            from: Math.max(from - zero, 0) / 1e6,
            to: Math.max(to - zero, 0) / 1e6,
          },
        ]
      : [];
  const recovered = times.recovered ?? times.recovered_elsewhere;
  const fenceBegin = times.fence_begin ?? times.suspect;
  const hostPhases = [
    ...phase(t('Detection'), 'yellow', times.last_beat, fenceBegin),
    ...phase(t('Fencing'), 'red', fenceBegin, times.fenced ?? recovered),
    ...phase(t('Journal replay'), 'grape', times.fenced, recovered),
  ];
  const guestLanes = Object.entries(guests).map(([name, { to, start, taken, qemu, running }]) => ({
    label: to ? `${name} → ${to}` : name,
    phases: [
      ...phase(t('Takeover'), 'blue', start, taken ?? qemu),
      ...phase(t('Starting'), 'teal', taken ?? qemu ?? start, running),
    ],
  }));
  return [
    { label: `${t('Host')} ${host}`, phases: hostPhases },
    ...guestLanes.sort((a, b) => endOf(a) - endOf(b)),
  ];
}

const endOf = (lane: Lane) => Math.max(0, ...lane.phases.map((phase) => phase.to));

function StillDown({ guest }: { guest: Guest }) {
  return (
    <div className="row">
      <GuestLink guest={guest} />
      <State state="guest-down" />
      <span className="dimmed message">{guest.why}</span>
    </div>
  );
}

/** `down` has the guests that have not been restarted. */
export function Timeline({ failover, down }: { failover: Failover; down: Guest[] }) {
  const lanes = lanesOf(failover);
  // Four ticks at round times.
  const end = Math.ceil(Math.max(1, ...lanes.map(endOf)) / 400) * 400;
  const legend = new Map(
    lanes.flatMap((lane) => lane.phases).map((phase) => [phase.label, phase.color]),
  );
  const describe = ({ label, from, to }: Phase) => `${label}: ${duration(to - from)}`;
  return (
    <Card
      title={t('Failure of {host}', { host: failover.host })}
      actions={
        <Text size="sm" c="dimmed">
          {dateTime(failover.wall_ns / 1e6)} · {t('Recorded by {host}', { host: failover.by })}
        </Text>
      }
    >
      <div className="timeline">
        {lanes.map((lane) => (
          <Fragment key={lane.label}>
            <span className="message">{lane.label}</span>
            <div
              className="lane"
              role="img"
              aria-label={lane.phases.map(describe).join(', ') || lane.label}
            >
              {lane.phases.map((phase) => (
                <span
                  key={phase.label}
                  title={describe(phase)}
                  style={{
                    background: phase.color,
                    left: `${(100 * phase.from) / end}%`,
                    width: `${(100 * (phase.to - phase.from)) / end}%`,
                  }}
                />
              ))}
            </div>
            <span>{duration(endOf(lane) || null)}</span>
          </Fragment>
        ))}
        <span />
        <div className="axis">
          {[0, 1, 2, 3, 4].map((tick) => (
            <span key={tick}>{duration((tick * end) / 4)}</span>
          ))}
        </div>
      </div>
      <div className="row centered">
        {[...legend].map(([label, color]) => (
          <Text key={label} size="xs" mx={4}>
            <span className="swatch" style={{ background: color }} />
            {label}
          </Text>
        ))}
      </div>
      {down.map((guest) => (
        <StillDown key={guestKey(guest)} guest={guest} />
      ))}
    </Card>
  );
}
