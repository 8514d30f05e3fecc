// SPDX-License-Identifier: GPL-2.0-or-later
import { FileInput } from '@mantine/core';
import { useEffect, useState } from 'react';
import { notifyDone } from '../api/actions';
import { upload } from '../api/client';
import { refresh } from '../api/queries';
import type { Volume } from '../api/types';
import { t } from '../i18n';
import { bytes } from '../lib/format';
import { dialogsAbout, Form } from '../ui/dialogs';
import type { Field, Values } from '../ui/Fields';
import { Meter } from '../ui/parts';
import { volumeField } from './create';

const { openDialog } = dialogsAbout('templates.md#iso-library');

function Upload({ volumes }: { volumes: Volume[] }) {
  const [file, setFile] = useState<File | null>(null);
  const [sent, setSent] = useState<number>();
  const [controller] = useState(() => new AbortController());
  // Closing the dialog cancels the upload.
  useEffect(() => () => controller.abort(), [controller]);
  const submit = async ({ name = '', volume = '', sha256 }: Values) => {
    if (!file) throw new Error(t('Choose a file.'));
    const query = new URLSearchParams({ volume, ...(sha256 && { sha256 }) });
    await upload(
      `isos/${encodeURIComponent(name)}?${query.toString()}`,
      file,
      controller.signal,
      setSent,
    ).finally(() => setSent(undefined));
    refresh('all');
    notifyDone(t('{name} was uploaded', { name }));
  };
  const fields: Field[] = [
    { key: 'name', label: t('Name'), initial: file?.name.replace(/[^\w.-]/g, '_'), required: true },
    volumeField(volumes),
    {
      key: 'sha256',
      label: 'SHA-256',
      help: t('If given, an image with another checksum is refused'),
    },
  ];
  return (
    <Form action={t('Upload')} fields={fields} submit={submit}>
      <FileInput
        label={t('File')}
        placeholder={t('Choose a file.')}
        accept=".iso"
        required
        value={file}
        onChange={setFile}
      />
      {file && sent !== undefined && (
        <Meter
          plain
          value={sent}
          of={file.size}
          label={t('{part} of {total}', { part: bytes(sent), total: bytes(file.size) })}
        />
      )}
    </Form>
  );
}

export const openUpload = (volumes: Volume[]) =>
  openDialog(t('Upload ISO image'), <Upload volumes={volumes} />);
