// SPDX-License-Identifier: GPL-2.0-or-later
import { Activity } from 'lucide-react';
import { isAdministrator } from '../api/rights';
import type { AuditRecord } from '../api/types';
import { t } from '../i18n';
import { stateLabel } from '../i18n/labels';
import { DataTable } from '../ui/DataTable';
import { Events, Stored } from '../ui/history';
import { Page, PageTabs, State } from '../ui/parts';
import { Empty } from '../ui/states';
import { TaskTable } from '../ui/TaskTable';

const argumentsOf = ({ args = {} }: AuditRecord) =>
  Object.entries(args)
    .map(([key, value]) => `${key}=${typeof value === 'string' ? value : JSON.stringify(value)}`)
    .join(' ');

function AuditTable({ records }: { records: AuditRecord[] }) {
  return (
    <DataTable
      rows={records}
      file="audit"
      rowKey={(_, index) => String(index)}
      empty={<Empty title={t('No records')} />}
      columns={(column) => [
        column.time(t('Time'), (one) => one.time_ms),
        column.text(t('User'), (one) => one.actor),
        column.text(t('Action'), (one) => one.call),
        column.text(t('Arguments'), argumentsOf, (one) => (
          <span className="message">{argumentsOf(one)}</span>
        )),
        column.text(
          t('Result'),
          (one) => stateLabel(one.outcome),
          (one) => <State state={one.outcome} />,
        ),
        column.text(t('Details'), ({ error }) =>
          typeof error === 'object' ? error.message : (error ?? ''),
        ),
        column.text(t('Host'), (one) => one.host),
      ]}
    />
  );
}

export function ActivityPage() {
  return (
    <Page icon={Activity} title={t('Activity')}>
      <PageTabs
        tabs={[
          { id: 'events', label: t('Events'), content: <Events /> },
          {
            id: 'tasks',
            label: t('Tasks'),
            content: (
              <Stored name="history.tasks">
                {(tasks) => <TaskTable tasks={tasks} file="tasks" />}
              </Stored>
            ),
          },
          {
            id: 'audit',
            label: t('Audit log'),
            hidden: !isAdministrator(),
            content: (
              <Stored name="history.audit">{(records) => <AuditTable records={records} />}</Stored>
            ),
          },
        ]}
      />
    </Page>
  );
}
