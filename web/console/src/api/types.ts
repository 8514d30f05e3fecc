// SPDX-License-Identifier: GPL-2.0-or-later
// The answers of botellad, as far as the console reads them.

export type Role = 'none' | 'viewer' | 'operator' | 'owner' | 'administrator';

export interface Grant {
  group: string;
  role: Role;
  scope: 'cluster' | 'zone' | 'tag' | 'guest';
  name?: string;
  uuid?: string;
}
export interface Session {
  user: string;
  kind: string;
  groups: string[];
  role: Role;
  grants: Grant[];
  can_create: boolean;
}

export interface Guest {
  name: string;
  uuid?: string;
  state: string;
  host: string | null;
  volume_label: string;
  volume_uuid: string;
  cpus?: number;
  memory_bytes?: number;
  tags?: string;
  template?: boolean;
  role?: Role;
  stale?: boolean;
  stale_why?: string;
  why?: string;
  error?: string;
  paused_by?: string[];
}
export interface Disk {
  number: number;
  file: string;
  bus: string;
  lun?: string;
  volume?: string;
  size_bytes?: number;
  used_bytes?: number;
  missing?: boolean;
}
export interface Nic {
  number: number;
  network: string;
  mac: string;
}
export interface GuestDetails extends Guest {
  description?: string;
  disks?: Disk[];
  nics?: Nic[];
  addresses?: string[];
  start?: string;
  pending?: { key: string; current: string | null; next: string | null }[];
  failover?: { restart: boolean; priority: number; hosts: string };
  process?: { machine: string; accel: string; cpu_model: string };
}
export interface Definition {
  text: string;
  checksum: string;
}
export interface Snapshot {
  snapshot: string;
  created_ns: number;
  files: { file: string; size_bytes: number; clones: number }[];
}
export interface Usage {
  guest: string;
  host: string;
  cpus: number;
  cpu_percent?: number | null;
  memory_bytes: number;
  resident_bytes?: number | null;
  disk_read_bytes_per_s?: number | null;
  disk_write_bytes_per_s?: number | null;
  net_rx_bytes_per_s?: number | null;
  net_tx_bytes_per_s?: number | null;
}

export interface Host {
  name: string;
  address?: string;
  address2?: string;
  zones: string[];
  standby?: boolean;
  self?: boolean;
  state?: string | null;
  network?: string;
  channel?: string;
  channel_why?: string;
  maintenance?: boolean;
  quarantined?: boolean;
  cpu_model?: string;
  serving?: string | null;
  ksm_saved_bytes?: number;
}
export interface Volume {
  uuid: string;
  label: string;
  zone: string;
  hosts: string[];
  stale?: boolean;
}
export interface Status {
  host: string;
  cluster: string;
  version: string;
  alarms?: string[];
  alarm_details?: { id?: string; kind?: string; severity?: string; host?: string }[];
  hosts?: Host[];
  cluster_volumes?: Volume[];
  failover?: { hosts?: ({ host: string } & Pick<Host, 'state' | 'maintenance' | 'quarantined'>)[] };
}

export interface VolumeDetails {
  source: string;
  size_bytes: number;
  lockop: string;
  fence: string;
  lease_ms: number;
  slots: { slot: number; state: string; host?: string; beat_age_ms: number | null }[];
  registrations?: { keys: { slot: number | null; paths: number }[] } | null;
}
export interface Space {
  uuid: string;
  total_bytes: number;
  free_bytes: number;
  promised_bytes: number;
  held_bytes: number;
  days_to_full: number | null;
  guests: { guest: string; size_bytes: number; used_bytes: number; held_bytes: number }[];
}
export interface BinEntry {
  id: string;
  guest: string | null;
  deleted_ns: number | null;
  expires_ns: number | null;
  used_bytes: number;
  whole: boolean;
  problem: string | null;
}
export interface Image {
  name: string;
  volume: string;
  size_bytes: number;
  sha256: string | null;
  used_by?: string[];
}
export interface Network {
  name: string;
  zone: string;
  role: string;
  bridge: string;
  vlan?: number | null;
  subnet?: string | null;
}
export interface ZoneReport {
  name: string;
  hosts: string[];
  standbys: string[];
  volumes: string[];
  guests: number;
  running: number;
  templates: number;
  cpus: number;
  memory_bytes: number;
  size_bytes: number;
  free_bytes: number;
  snapshot_bytes: number;
  functions: string[];
}

export interface Task {
  id: string;
  host: string;
  call: string;
  target: string;
  owner: string;
  state: string;
  started_ms: number;
  ended_ms?: number;
  progress?: {
    text?: string;
    percent?: number;
    done_bytes?: number;
    total_bytes?: number;
    eta_ms?: number;
  };
  error?: { message: string };
  result?: unknown;
}
export interface ClusterEvent {
  event: string;
  text: string;
  host: string;
  time_ms: number;
  seq: number;
  actor?: string;
  guest?: string;
}

export interface Reason {
  check: string;
  text: string;
}
export interface Forecast {
  total_ms: number;
  downtime_ms: number;
  transferred_bytes: number;
  bandwidth_bytes_per_s: number;
  converges: boolean;
  throttle_percent: number;
}
export interface PlannedGuest {
  guest: string;
  memory_bytes: number;
  restart: boolean;
  priority: number;
  to: string | null;
  why: string | null;
  unfit?: Record<string, Reason[]>;
}
export interface FailoverPlan {
  ok: boolean;
  unreachable: string[];
  hosts: { host: string; ok: boolean; guests: PlannedGuest[] }[];
}
export interface Failover {
  host: string;
  by: string;
  wall_ns: number;
  zero_ns: number;
  times?: Record<string, number>;
  guests?: Record<
    string,
    { to?: string; start?: number; taken?: number; qemu?: number; running?: number }
  >;
}

export interface JobRun {
  host: string;
  state: string;
  started_ms: number;
  ended_ms?: number;
  ok: number;
  failed: number;
  written_bytes: number;
  failures?: unknown[];
}
export interface Job {
  job: string;
  settings: Record<string, string>;
  enabled: boolean;
  next_ms: number | null;
  last_run: JobRun | null;
  guests?: { guest: string; last_good_ms: number | null; too_old: boolean }[];
}
export interface RestorePoint {
  guest: string;
  uuid: string;
  session: string;
  point: string;
  time_ms: number;
  kind: string;
  consistency: string;
  volume: string;
  size_bytes: number;
  written_bytes: number;
  state: string;
}

export interface Token {
  name: string;
  groups?: string[];
  role?: Role;
  created_ms: number;
  created_by: string;
  expires_ms?: number;
}
export interface Login {
  user: string;
  kind: string;
  source?: string;
  host: string;
  started_ms: number;
  expires_ms: number;
}
export interface AuditRecord {
  time_ms: number;
  actor: string;
  call: string;
  args?: Record<string, unknown>;
  host: string;
  outcome: string;
  error?: string | { message: string };
}

export interface Metrics {
  times_ms: number[];
  series: Record<string, (number | null)[]>;
  unreachable?: string[];
}
export interface HostUsage {
  host: string;
  cpus: number;
  cpu_percent: number | null;
  resident_bytes: number | null;
  memory_bytes: number | null;
}
export interface Records<T> {
  records: (T & { time_ms: number })[];
  more?: boolean;
  unreachable?: string[];
}
export interface HistoryHost {
  host: string;
  database_bytes: number;
  records: number;
  outbox_rows: number;
  dropped_rows: number;
  exported_ms?: number;
  error?: string;
}

/** The result of each call that the console reads. */
export interface Answers {
  status: Status;
  'alarm.list': { alarms: { id: string; text: string; hosts: string[]; since_ms: number }[] };
  'alarm.show': { settings: Record<string, string> };
  'audit.list': Records<AuditRecord>;
  'backup.list': { points: RestorePoint[] };
  'bin.list': { entries: BinEntry[] };
  'directory.show': {
    configured: boolean;
    domain?: string;
    servers?: string | string[];
    has_ca?: boolean;
  };
  'events.list': { events: ClusterEvent[] };
  'failover.history': Failover[];
  'failover.plan': FailoverPlan;
  'grant.list': { grants: Grant[] };
  'guest.check': { hosts?: Record<string, Reason[]> };
  'guest.delete': { removed: string[]; left: string[] };
  'guest.edit': Definition;
  'guest.import': {
    format: string;
    guests: { name: string; notes?: string[]; conf?: Record<string, string> }[];
    failed?: { name: string; message: string }[];
  };
  'guest.list': Guest[];
  'guest.migrate': { to: string; forecast?: Forecast };
  'guest.screenshot': { png_base64: string; image?: string; next?: number };
  'guest.show': GuestDetails;
  'guest.top': { guests: Usage[] };
  'history.audit': Records<AuditRecord>;
  'history.events': Records<ClusterEvent>;
  'history.latest': { guests: (Usage & { volume: string })[]; hosts?: HostUsage[] };
  'history.metrics': Metrics;
  'history.status': {
    settings: Record<string, string>;
    hosts: HistoryHost[];
    unreachable?: string[];
  };
  'history.tasks': Records<Task>;
  'host.list': Host[];
  'host.plan': { guest: string; to: string | null; why: string | null }[];
  'iso.list': Image[];
  'job.list': { jobs: Job[] };
  'job.log': { runs: JobRun[] };
  'job.show': Job;
  'network.list': Network[];
  'session.list': { sessions: Login[] };
  'snapshot.list': Snapshot[];
  'task.list': { tasks: Task[]; unreachable: string[] };
  'task.show': Task;
  'token.list': { tokens: Token[] };
  'volume.df': { volumes: Space[] };
  'volume.show': VolumeDetails;
  'zone.check': { findings: { host: string; level: string; text: string }[] };
  'zone.report': { zones: ZoneReport[] };
}
