// SPDX-License-Identifier: GPL-2.0-or-later
// Names for botellad's keywords.  One that is unknown here is shown as it is.
import { t, type Text } from '.';
import type { TaskCall } from '../api/types';

export type Tone = 'good' | 'busy' | 'warning' | 'bad' | 'off';

const STATES: Record<string, [Text, Tone]> = {
  proven: ['Proven', 'good'],
  unproven: ['Not proven', 'warning'],
  overdue: ['Overdue', 'warning'],
  protected: ['No gap', 'good'],
  exposed: ['Has gaps', 'warning'],
  // Guests
  running: ['Running', 'good'],
  stopped: ['Stopped', 'off'],
  paused: ['Paused', 'warning'],
  suspended: ['Suspended', 'off'],
  crashed: ['Crashed', 'bad'],
  'guest-down': ['Down, should be running', 'bad'],
  taking: ['Starting', 'busy'],
  launching: ['Starting', 'busy'],
  starting: ['Starting', 'busy'],
  adopting: ['Starting', 'busy'],
  'shutting-down': ['Shutting down', 'busy'],
  stopping: ['Stopping', 'busy'],
  releasing: ['Stopping', 'busy'],
  incoming: ['Migrating', 'busy'],
  migrating: ['Migrating', 'busy'],
  template: ['Template', 'off'],
  unknown: ['Unknown', 'warning'],
  // Hosts and volumes
  alive: ['Online', 'good'],
  maintenance: ['Maintenance', 'warning'],
  quarantined: ['Quarantined', 'bad'],
  unreachable: ['Unreachable', 'bad'],
  isolated: ['Isolated', 'warning'],
  'storage-lost': ['Storage lost', 'bad'],
  suspect: ['Not responding', 'bad'],
  recovering: ['Fencing', 'bad'],
  critical: ['Online, critical alarm', 'bad'],
  dead: ['Failed', 'bad'],
  active: ['Mounted', 'good'],
  // Links and paths
  up: ['Up', 'good'],
  down: ['Down', 'bad'],
  // Replicas
  'up-to-date': ['Up to date', 'good'],
  'replica-pending': ['In progress', 'busy'],
  'replica-late': ['Objective missed', 'bad'],
  // Tasks, jobs and the audit log
  working: ['In progress', 'busy'],
  done: ['Completed', 'good'],
  ok: ['Succeeded', 'good'],
  failed: ['Failed', 'bad'],
  cancelled: ['Cancelled', 'off'],
  started: ['Task started', 'good'],
  denied: ['Denied', 'bad'],
  error: ['Error', 'bad'],
  warning: ['Warning', 'warning'],
  disabled: ['Disabled', 'off'],
  // Qualifications, first steps and the checklist
  passed: ['Passed', 'good'],
  untested: ['Not tested', 'warning'],
  'item-done': ['Done', 'good'],
  'item-open': ['To do', 'warning'],
  'item-manual': ['Check by hand', 'off'],
};

const CALLS: Record<string, Text> = {
  'backup.cluster': 'Back up the cluster configuration',
  'backup.copy': 'Copy restore points',
  'backup.prune': 'Delete old restore points',
  'backup.guest': 'Back up',
  'backup.run': 'Back up',
  'backup.restore': 'Restore',
  'backup.verify': 'Verify',
  'balance.apply': 'Load balancing',
  'disk.move': 'Move disk',
  'volume.qualify': 'Qualify array',
  'drill.run': 'Recovery drill',
  'drill.backup': 'Recovery drill',
  'drill.replica': 'Recovery drill',
  'drill.failover': 'Recovery drill',
  'failover.rehearse': 'Rehearse failover',
  'guest.export': 'Export',
  'guest.import': 'Import',
  'guest.migrate': 'Migrate',
  'guest.move': 'Move to volume',
  'guest.provision': 'Create guest',
  'guest.reboot': 'Reboot',
  'guest.shutdown': 'Shut down',
  'guest.start': 'Start',
  'guest.stop': 'Power off',
  'guest.suspend': 'Suspend',
  'host.evacuate': 'Evacuate',
  'cluster.upgrade': 'Upgrade cluster',
  'host.rolling': 'Rolling maintenance',
  'interface.add': 'Add interface',
  'interface.set': 'Change bridge',
  'zone.bridge': 'Change bridge',
  'interface.remove': 'Remove interface',
  'iso.add': 'Upload ISO image',
  'iso.upload': 'Upload ISO image',
  'iso.verify': 'Verify',
  'job.run': 'Run job',
  'job.test': 'Test',
  'migrate.many': 'Migrate',
  'site.demote': 'Demote',
  'site.failback': 'Fail back',
  'site.failover': 'Fail over',
  'site.remove': 'Delete replicas',
  'site.switchover': 'Switch over',
  'site.sync': 'Replicate',
  'site.test': 'Test',
  'snapshot.create_memory': 'Take snapshot',
  'snapshot.rollback': 'Revert',
  'template.deploy': 'Deploy from template',
  'volume.create': 'Format and mount',
  'volume.mount': 'Mount on all hosts',
  'volume.retire': 'Retire volume',
  'volume.scrub': 'Check metadata',
  'zone.restore': 'Restore a zone',
} satisfies Record<TaskCall, Text>;
// These are listed among the tasks once they have ended.
Object.assign(CALLS, {
  'guest.delete': 'Delete guest',
  'guest.undelete': 'Undelete',
  'snapshot.clone': 'Clone',
  'snapshot.create': 'Take snapshot',
  'snapshot.delete': 'Delete snapshot',
} satisfies Record<string, Text>);

const WORDS: Record<string, Text> = {
  viewer: 'Viewer',
  operator: 'Operator',
  owner: 'Owner',
  administrator: 'Administrator',
  cluster: 'Cluster',
  zone: 'Zone',
  tag: 'Tag',
  guest: 'Guest',
  full: 'Full',
  'crash-consistent': 'Crash-consistent',
  quiesced: 'Quiesced',
  stopped: 'Stopped',
  incremental: 'Incremental',
  guests: 'Guests',
  nic: 'NIC',
  bridge: 'Bridge',
  bond: 'Bond',
  vlan: 'VLAN',
  management: 'Management',
  migration: 'Migration',
  backup: 'Backup',
  caw: 'SCSI COMPARE AND WRITE (ATS)',
  intent: 'Intents (reads and writes)',
  reserve6: 'SCSI-2 reservations',
  pr: 'SCSI-3 persistent reservations',
  time: 'Lease expiry and host watchdog',
};

const PAUSES: Record<string, Text> = {
  admin: 'on request',
  'no-space': 'its volume is full',
  'io-error': 'after an I/O error',
  storage: 'its storage does not respond',
  sleep: 'it has gone to sleep',
  other: 'by QEMU',
};

/** What an alarm is about, by its kind or by the first word of that. */
const TOPICS: Record<string, Text> = {
  'host.silent': 'A host does not respond',
  'host.disconnected': 'A host does not respond',
  'guest.down': 'A guest is not running',
  'guest.crashed': 'A guest is not running',
  'guest.paused': 'A guest is not running',
  'guest.restarted': 'Guests were restarted',
  'volume.space': 'Storage space is low',
  'volume.pool': 'Storage space is low',
  alarm: 'Alarm notifications',
  audit: 'Audit log',
  backup: 'Backups',
  balance: 'Load balancing',
  cluster: 'Cluster',
  corosync: 'Cluster membership',
  directory: 'Logins',
  drill: 'Drills',
  failover: 'Failover',
  guest: 'Guests',
  history: 'History database',
  host: 'Hosts',
  import: 'Import',
  job: 'Backups',
  link: 'Networks',
  net_lease: 'Networks',
  policy: 'Zones',
  settings: 'Cluster settings',
  site: 'Second site',
  snapshot: 'Snapshots',
  standby: 'Standby',
  volume: 'Storage',
  web: 'Web console',
};

export const alarmTopic = (kind = '') =>
  t(TOPICS[kind] ?? TOPICS[kind.replace(/\..*/, '')] ?? 'Other alarms');

export function stateLabel(state: string) {
  const known = STATES[state];
  return known ? t(known[0]) : state;
}
export const stateTone = (state: string) => STATES[state]?.[1] ?? 'warning';
export const callLabel = (call: string) => (CALLS[call] ? t(CALLS[call]) : call);
export const pauseLabel = (cause: string) => (PAUSES[cause] ? t(PAUSES[cause]) : cause);
export const wordLabel = (word: string) => (WORDS[word] ? t(WORDS[word]) : word);
