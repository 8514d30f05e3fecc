// SPDX-License-Identifier: GPL-2.0-or-later
// Stored events, tasks and audit records, from the history database.
import { ChevronsLeft, ChevronsRight } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { useHasHistory } from '../api/history';
import { useCall } from '../api/queries';
import type { Arguments, ClusterEvent, Results } from '../api/types';
import { t } from '../i18n';
import { eventText } from '../i18n/notices';
import { DataTable } from './DataTable';
import { Card, Tool } from './parts';
import { Empty, Loaded, Unreachable } from './states';

const LIMIT = 500;
type Name = 'history.events' | 'history.tasks' | 'history.audit';
type RecordsOf<N extends Name> = Results[N]['records'];
type Of = Pick<Arguments[Name], 'guest' | 'host' | 'type'>;

interface Props<N extends Name> {
  name: N;
  of?: Of;
  children: (records: RecordsOf<N>) => ReactNode;
}

const RECENT = {
  'history.events': 'events.list',
  'history.tasks': 'task.list',
  'history.audit': 'audit.list',
} as const;

function Recent<N extends Name>({ name, of: { type, ...of } = {}, children }: Props<N>) {
  const pick = (answer: Results[(typeof RECENT)[Name]]) => {
    if ('tasks' in answer) return answer.tasks;
    if ('records' in answer) return answer.records;
    return answer.events.filter(({ event }) => typeof type !== 'string' || event.startsWith(type));
  };
  const query = useCall<(typeof RECENT)[Name]>(RECENT[name], { ...of, limit: 200 });
  return (
    <Card>
      <Loaded from={query}>
        {(answer) => children([...pick(answer)].reverse() as RecordsOf<N>)}
      </Loaded>
    </Card>
  );
}

/** Passes the records to `children`, newest first. */
export function Stored<N extends Name>(props: Props<N>) {
  return (
    <Loaded from={useHasHistory()}>
      {(has) => (has ? <Paged {...props} /> : <Recent {...props} />)}
    </Loaded>
  );
}

function Paged<N extends Name>({ name, of, children }: Props<N>) {
  const [cursor, setCursor] = useState<string>();
  const query = useCall<Name>(name, { ...of, limit: LIMIT, cursor }, { costly: true, every: 3000 });
  return (
    <Card>
      <Loaded from={query}>
        {({ records, more, unreachable }) => (
          <>
            <Unreachable hosts={unreachable} />
            {children([...records].reverse() as RecordsOf<N>)}
            {more || cursor ? (
              <div className="row end">
                <Tool
                  icon={ChevronsLeft}
                  label={t('Newest')}
                  disabled={!cursor}
                  onClick={() => setCursor(undefined)}
                />
                <Tool
                  icon={ChevronsRight}
                  label={t('Older')}
                  disabled={!more}
                  onClick={() => setCursor(records.at(-1)?.next_cursor)}
                />
              </div>
            ) : null}
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function EventTable({ events, file }: { events: ClusterEvent[]; file?: string }) {
  return (
    <DataTable
      rows={events}
      file={file}
      rowKey={(_, index) => String(index)}
      empty={<Empty title={t('No events')} />}
      columns={(column) => [
        column.time(t('Time'), (event) => event.time_ms),
        column.text(t('Event'), eventText),
        column.text(t('User'), (event) => event.actor),
        column.text(t('Host'), (event) => event.host),
      ]}
    />
  );
}

export const Events = ({ of }: { of?: Of }) => (
  <Stored name="history.events" of={of}>
    {(events) => <EventTable events={events} file="events" />}
  </Stored>
);
