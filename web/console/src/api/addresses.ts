// SPDX-License-Identifier: GPL-2.0-or-later
// The IP addresses of guests.  Only their agents know them, so they are asked for a search only.
import { useQuery } from '@tanstack/react-query';
import { forEach } from './actions';
import { call } from './client';
import { guestArgs, guestKey, isOn } from './inventory';
import type { Guest } from './types';

async function ask(guests: Guest[]) {
  const addresses = new Map<string, string>();
  await forEach(guests, async (guest) => {
    const shown = await call('guest.show', guestArgs(guest)).catch(() => undefined);
    addresses.set(guestKey(guest), shown?.addresses?.join(' ') ?? '');
  });
  return addresses;
}

/** By the guest's key, once `search` looks like an address. */
export const useAddresses = (guests: Guest[], search: string) =>
  useQuery({
    queryKey: ['once', 'addresses'],
    queryFn: () => ask(guests.filter(isOn)),
    enabled: /^(\d+\.\d|[\da-f]{4}:)/i.test(search.trim()),
    staleTime: 60_000,
  }).data;
