// SPDX-License-Identifier: GPL-2.0-or-later
// CPU, memory, disk and network use of a guest or a host over time.
import { SegmentedControl } from '@mantine/core';
import { ChartLine } from 'lucide-react';
import { lazy, Suspense, useEffect, useState } from 'react';
import { useHasHistory } from '../api/history';
import { useCall } from '../api/queries';
import type { Arguments, Metrics } from '../api/types';
import { t } from '../i18n';
import { bytes, number, percent, rate } from '../lib/format';
import { Card } from './parts';
import { Empty, Loaded, Loading, Unreachable } from './states';

const Chart = lazy(() => import('./Chart'));

type Series = Pick<Metrics, 'series' | 'times_ms'>;

function Plots({ metrics: { series, times_ms: times }, cpus }: { metrics: Series; cpus: number }) {
  if (Object.values(series).every((values) => values.every((value) => value === null))) {
    return (
      <Card>
        <Empty
          icon={ChartLine}
          title={t('No figures for this period')}
          text={t('A guest is measured only while it runs.')}
        />
      </Card>
    );
  }
  const line = (label: string, metric: string, divisor = 1) => ({
    label,
    values: (series[metric] ?? times.map(() => null)).map((value) => value && value / divisor),
  });
  const charts = [
    { title: t('CPU'), format: percent, lines: [line(t('Used'), 'cpu_percent', cpus)] },
    {
      title: t('Memory'),
      format: bytes,
      binary: true,
      lines: [line(t('Used'), 'resident_bytes'), line(t('Size'), 'memory_bytes')],
    },
    {
      title: t('Disk'),
      format: rate,
      binary: true,
      lines: [
        line(t('Read'), 'disk_read_bytes_per_s'),
        line(t('Written'), 'disk_write_bytes_per_s'),
      ],
    },
    {
      title: t('Network'),
      format: rate,
      binary: true,
      lines: [line(t('Received'), 'net_rx_bytes_per_s'), line(t('Sent'), 'net_tx_bytes_per_s')],
    },
    {
      title: 'IOPS',
      format: number,
      lines: [line(t('Read'), 'disk_reads_per_s'), line(t('Written'), 'disk_writes_per_s')],
    },
  ];
  return (
    <div className="columns">
      {charts.map(({ title, ...chart }) => (
        <Card key={title} title={title}>
          <Suspense fallback={<Loading />}>
            <Chart timesMs={times} {...chart} />
          </Suspense>
        </Card>
      ))}
    </div>
  );
}

const LIVE_SAMPLES = 200;

/** Samples a running guest for as long as the page is open. */
function Live({ guest, cpus }: { guest: string; cpus: number }) {
  const query = useCall('guest.top', { limit: 2000 }, { costly: true, every: 3000 });
  const [samples, setSamples] = useState<{ ms: number; values: Record<string, unknown> }[]>([]);
  const { data, dataUpdatedAt: ms } = query;
  useEffect(() => {
    const values = { ...data?.guests.find((one) => one.guest === guest) };
    if (data) setSamples((old) => [...old.slice(1 - LIVE_SAMPLES), { ms, values }]);
  }, [data, ms, guest]);
  const names = new Set(samples.flatMap(({ values }) => Object.keys(values)));
  const valuesOf = (name: string) =>
    samples.map(({ values }) => (typeof values[name] === 'number' ? values[name] : null));
  const series = Object.fromEntries([...names].map((name) => [name, valuesOf(name)]));
  return (
    <Loaded from={query}>
      {() => <Plots metrics={{ series, times_ms: samples.map((one) => one.ms) }} cpus={cpus} />}
    </Loaded>
  );
}

type Of = Pick<Arguments['history.metrics'], 'guest' | 'volume' | 'host'>;

function Past({ of, range, cpus }: { of: Of; range: string; cpus: number }) {
  const query = useCall('history.metrics', { ...of, range }, { costly: true, every: 20_000 });
  return (
    <Loaded from={query}>
      {(metrics) => (
        <>
          <Unreachable hosts={metrics.unreachable} />
          <Plots metrics={metrics} cpus={cpus} />
        </>
      )}
    </Loaded>
  );
}

/** A guest's CPU figure counts 100 for each of its `cpus`. */
export function Charts({ of, cpus = 1 }: { of: Of; cpus?: number }) {
  const [range, setRange] = useState(of.guest ? 'live' : 'hour');
  const past = [
    { value: 'hour', label: t('Hour') },
    { value: 'day', label: t('Day') },
    { value: 'week', label: t('Week') },
    { value: 'month', label: t('Month') },
    { value: 'year', label: t('Year') },
  ];
  const ranges = [...(of.guest ? [{ value: 'live', label: t('Live') }] : []), ...past];
  return (
    <>
      {useHasHistory().data && (
        <div>
          <SegmentedControl
            size="xs"
            aria-label={t('Period')}
            data={ranges}
            value={range}
            onChange={setRange}
          />
        </div>
      )}
      {of.guest && range === 'live' ? (
        <Live guest={of.guest} cpus={cpus} />
      ) : (
        <Past of={of} range={range} cpus={cpus} />
      )}
    </>
  );
}
