// SPDX-License-Identifier: GPL-2.0-or-later
// The rare commands that the menu "More" of each page offers.  Each has its label, and the
// parameter that gets the name of the page's object.  All others are under Administration.
import type { Text } from '../i18n';

export type Place = 'guest' | 'host' | 'volume' | 'zone' | 'cluster' | 'failover' | 'backups';
type Item = [command: string, label: Text, key?: string];

export const PLACES: Record<Place, Item[]> = {
  guest: [
    ['upgrade-hardware', 'Upgrade virtual hardware', 'guest'],
    ['export', 'Export', 'guest'],
    ['backup repair', 'Repair changed data', 'guest'],
    ['backup accept', 'Accept changed data', 'guest'],
    ['accept', 'Accept data that is in doubt', 'guest'],
    ['lock show', 'Show the lock', 'what'],
    ['lock break', 'Break the lock of a dead host', 'what'],
  ],
  host: [
    ['host capacity', 'Memory for guests', 'host'],
    ['host set', 'Change the cluster addresses', 'name'],
    ['interface set', 'Change an interface', 'host'],
    ['host renew', 'Renew the certificate', 'host'],
    ['failover rehearse', 'Rehearse failover', 'failed'],
    ['host fence', 'Fence', 'host'],
  ],
  volume: [
    ['bin retention', 'Retention of the recycle bin', 'volume'],
    ['iso verify', 'Verify ISO images', 'volume'],
    ['lock ls', 'List the locks', 'volume'],
    ['volume reservations', 'Show the SCSI reservations', 'volume'],
    ['volume accept', 'Accept a revert or repair', 'volume'],
    ['volume restart', 'Restart the mount', 'volume'],
    ['volume forget', 'Forget a lost volume', 'name'],
  ],
  zone: [
    ['zone bridge', 'Change bridge', 'zone'],
    ['zone uplink', 'Response to a failed uplink', 'zone'],
    ['zone restore', 'Restore a zone', 'zone'],
  ],
  cluster: [['cluster shutdown', 'Shut down the cluster']],
  failover: [
    ['failover rehearse', 'Rehearse failover'],
    ['failover disarm', 'Disarm failover'],
    ['failover arm', 'Arm failover'],
  ],
  backups: [
    ['backup prune', 'Delete old restore points'],
    ['backup assign', 'Assign restore points'],
    ['backup copy', 'Copy restore points'],
    ['credentials ls', 'List the stored credentials'],
    ['credentials rm', 'Remove stored credentials'],
  ],
};
