// SPDX-License-Identifier: GPL-2.0-or-later
// Browses the files of a snapshot or restore point, and downloads them.
import { Anchor, Breadcrumbs, LoadingOverlay, Text } from '@mantine/core';
import { Download } from 'lucide-react';
import { useEffect, useRef, useState } from 'react';
import { call } from '../api/client';
import { guestArgs, hostState, type Inventory } from '../api/inventory';
import type { FileView, Guest, GuestFile, RestorePoint } from '../api/types';
import { t } from '../i18n';
import { dateTime } from '../lib/format';
import { DataTable } from '../ui/DataTable';
import { dialogsAbout, useSubmit } from '../ui/dialogs';
import { IconTool } from '../ui/parts';
import { Empty, Failure, Loading, Notice } from '../ui/states';
import type { Target } from './backup';

const { openDialog } = dialogsAbout('single-files.md');

const ENTRIES_MAX = 20_000;

type Handle = FileView['handle'];
interface Listing {
  directory: string;
  entries: GuestFile[];
  total: number;
}

async function list(handle: Handle, path: string): Promise<Listing> {
  let page = await call('files.readdir', { ...handle, path });
  const entries = [...page.entries];
  while (page.next_offset && entries.length < ENTRIES_MAX) {
    page = await call('files.readdir', { ...handle, path, offset: page.next_offset });
    entries.push(...page.entries);
  }
  return { directory: page.directory, entries, total: page.total };
}

function typeLabel({ type, format, label }: GuestFile) {
  const labels = {
    filesystem: [format, label].filter(Boolean).join(' · '),
    directory: t('Folder'),
    file: t('File'),
    link: t('Symbolic link'),
    special: t('Special file'),
    unreadable: t('Unreadable'),
  };
  return labels[type];
}

function Name({ text, onClick }: { text: string; onClick?: () => void }) {
  if (!onClick) return <bdi className="message">{text}</bdi>;
  return (
    <Anchor component="button" inherit ta="left" onClick={onClick}>
      <bdi className="message">{text}</bdi>
    </Anchor>
  );
}

interface EntriesProps {
  listing: Listing;
  visit: (path: string) => void;
}

function Entries({ listing: { directory, entries, total }, visit }: EntriesProps) {
  const parts = directory.split('/').filter(Boolean);
  const pathOf = (names: string[]) => `/${names.join('/')}`;
  const choose = (entry: GuestFile) => () => visit(pathOf([...parts, entry.name]));
  return (
    <>
      <Breadcrumbs fz="sm" style={{ flexWrap: 'wrap' }}>
        {[t('Filesystems'), ...parts].map((text, index) => (
          <Name key={index} text={text} onClick={() => visit(pathOf(parts.slice(0, index)))} />
        ))}
      </Breadcrumbs>
      {total > entries.length && (
        <Notice color="yellow">
          {t('Only the first {count} entries are shown; botella file ls lists all.', {
            count: entries.length,
          })}
        </Notice>
      )}
      <DataTable
        key={directory}
        rows={entries}
        file="files"
        rowKey={(entry) => entry.name}
        empty={<Empty title={parts.length ? t('This folder is empty') : t('No filesystems')} />}
        columns={(column) => [
          column.text(
            t('Name'),
            (entry) => entry.name,
            (entry) => (
              <>
                <Name
                  text={entry.name}
                  onClick={
                    ['special', 'unreadable'].includes(entry.type) ? undefined : choose(entry)
                  }
                />
                {entry.target && <Name text={` → ${entry.target}`} />}
              </>
            ),
          ),
          column.text(t('Type'), typeLabel),
          column.number(t('Size'), (entry) => (entry.type === 'directory' ? null : entry.size)),
          column.time(t('Modified'), (entry) => entry.mtime_ms),
        ]}
        rowTools={(entry) =>
          entry.type === 'file' && (
            <IconTool icon={Download} label={t('Download')} onClick={choose(entry)} />
          )
        }
      />
    </>
  );
}

/** Opens a view, and closes it with the dialog unless a download may still need it. */
function useView(open: () => Promise<FileView>) {
  const [state, setState] = useState<{ view?: FileView; error?: unknown }>({});
  const [attempt, setAttempt] = useState(0);
  const downloads = useRef(false);
  useEffect(() => {
    let wanted = true;
    const opening = open();
    opening.then(
      (view) => wanted && setState({ view }),
      (error: unknown) => wanted && setState({ error }),
    );
    return () => {
      wanted = false;
      if (downloads.current) return;
      opening.then(({ handle }) => call('files.close', handle)).catch(() => undefined);
    };
  }, [open, attempt]);
  const reopen = () => {
    setState({});
    setAttempt(attempt + 1);
  };
  const keep = () => void (downloads.current = true);
  return { ...state, reopen, keep };
}

function Browser({ open }: { open: () => Promise<FileView> }) {
  const { view, error, reopen, keep } = useView(open);
  const [listing, setListing] = useState<Listing>();
  const [lost, setLost] = useState<unknown>();
  const step = useSubmit();
  const directory = useRef('/');
  useEffect(() => {
    if (view) list(view.handle, directory.current).then(setListing, setLost);
  }, [view]);

  // What a link leads to is known only from the answer: a file is listed in its directory.
  const visit = (path: string) =>
    step.run(async () => {
      if (!view) return;
      const found = await list(view.handle, path).catch(async (failure: unknown) => {
        await call('files.readdir', view.handle).catch(setLost);
        throw failure;
      });
      if (found.directory === path) {
        directory.current = path;
        return setListing(found);
      }
      if (found.entries[0]?.type !== 'file') throw new Error(t('This is not a regular file.'));
      keep();
      const href = `/api/v1/download?${new URLSearchParams({ ...view.handle, path }).toString()}`;
      Object.assign(document.createElement('a'), { href, download: '' }).click();
    });
  const retry = () => {
    step.clear();
    setLost(undefined);
    setListing(undefined);
    reopen();
  };
  if (error ?? lost) return <Failure error={error ?? lost} retry={retry} />;
  if (!view || !listing)
    return (
      <>
        <Text size="sm">{t('The disks are being opened. This can take a minute.')}</Text>
        <Loading />
      </>
    );
  return (
    <div className="column" aria-busy={step.busy || undefined}>
      {view.warnings.map((text) => (
        <Notice key={text} color="yellow">
          {text}
        </Notice>
      ))}
      {step.error && <Notice>{step.error}</Notice>}
      <LoadingOverlay visible={step.busy} />
      <Entries listing={listing} visit={(path) => step.busy || visit(path)} />
    </div>
  );
}

export function openSnapshotFiles(guest: Guest, snapshot: string) {
  const open = () => call('snapshot.browse', { ...guestArgs(guest), snapshot });
  openDialog(`${guest.name} · ${snapshot}`, <Browser open={open} />, true);
}

/** It is read by a host of the backup's zone, preferably the one that answers. */
export function openPointFiles(point: RestorePoint, target: Target, { hosts }: Inventory) {
  const { url: from, ...files } = target;
  const able = hosts.filter(
    (host) => host.zones.includes(point.zone ?? '') && hostState(host) === 'alive',
  );
  const host = (able.find((one) => one.self) ?? able[0])?.name;
  const { uuid: guest, session, point: at } = point;
  const open = () => call('backup.browse', { ...files, from, guest, session, at, host });
  openDialog(`${point.guest} · ${dateTime(point.time_ms)}`, <Browser open={open} />, true);
}
