// SPDX-License-Identifier: GPL-2.0-or-later
// What to offer to whom.  This only hides buttons: botellad decides.
import { sessionStore } from './client';
import type { Guest, Role } from './types';

export const ROLES: Role[] = ['viewer', 'operator', 'owner', 'administrator'];

const atLeast = (role: Role | undefined, needed: Role) =>
  ROLES.indexOf(role ?? 'none') >= ROLES.indexOf(needed);

export const mayOnCluster = (needed: Role) => atLeast(sessionStore.get().session?.role, needed);

export const mayOnGuest = (guest: Guest, needed: Role) =>
  atLeast(guest.role, needed) || mayOnCluster(needed);

export function mayOnZone(zone: string, needed: Role) {
  const grants = sessionStore.get().session?.grants ?? [];
  return (
    mayOnCluster(needed) ||
    grants.some((one) => one.scope === 'zone' && one.name === zone && atLeast(one.role, needed))
  );
}

/** On at least one object. */
export const maySomewhere = (needed: Role) =>
  mayOnCluster(needed) ||
  (sessionStore.get().session?.grants ?? []).some(({ role }) => atLeast(role, needed));

export const isAdministrator = () => mayOnCluster('administrator');

export const mayCreate = () => sessionStore.get().session?.can_create ?? false;

/** A clone is a new guest, which a grant on its source alone does not allow. */
export const mayClone = (guest: Guest) => mayOnGuest(guest, 'owner') && mayCreate();
