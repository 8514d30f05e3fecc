// SPDX-License-Identifier: GPL-2.0-or-later
// Keys of a running guest's definition that take effect at its next start.
import type { ReactNode } from 'react';
import type { GuestDetails } from '../api/types';
import { t } from '../i18n';
import { NONE } from '../lib/format';
import { Notice } from '../ui/states';

type Guest = Pick<GuestDetails, 'pending'>;

/** The stored value of `key`, if the guest runs with another. */
export function pendingValue({ pending }: Guest, key: string) {
  const change = pending?.find((one) => one.key === key);
  return change && (change.next ?? '');
}

/** The value that the guest runs with, and a mark if `name` is pending. */
export function WithPending({
  guest,
  name,
  children,
}: {
  guest: Guest;
  name: string;
  children: ReactNode;
}) {
  const value = pendingValue(guest, name);
  if (value === undefined) return children;
  return (
    <div className="row">
      {children}
      <span className="tag pending">
        {t('At the next start: {value}', { value: value || t('None') })}
      </span>
    </div>
  );
}

export function PendingNotice({ guest: { pending } }: { guest: Guest }) {
  if (!pending?.length) return null;
  return (
    <Notice color="blue" title={t('Pending until the next start')}>
      {pending
        .map(({ key, current, next }) => `${key}: ${current ?? NONE} → ${next ?? NONE}`)
        .join('\n')}
    </Notice>
  );
}
