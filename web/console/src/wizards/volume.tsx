// SPDX-License-Identifier: GPL-2.0-or-later
// Grows and retires a volume.
import { Text } from '@mantine/core';
import { navigate } from 'wouter/use-browser-location';
import { change, notifyDone, startTask } from '../api/actions';
import { useOnce } from '../api/queries';
import type { Volume } from '../api/types';
import { t } from '../i18n';
import { bytes, list } from '../lib/format';
import { dialogsAbout } from '../ui/dialogs';
import type { Values } from '../ui/Fields';
import { Facts } from '../ui/parts';
import { Loaded, Loading, Notice } from '../ui/states';
import { Wizard } from '../ui/Wizard';

const { openDialog, openForm } = dialogsAbout('storage.md');

function Growth({ volume }: { volume: Volume }) {
  const { data, error } = useOnce('volume.grow', { volume: volume.uuid, dry_run: true });
  if (error) return <Notice color="yellow">{error.message}</Notice>;
  if (!data) return <Loading />;
  return (
    <Facts
      rows={[
        [t('Size'), bytes(data.old_bytes)],
        [t('New size'), bytes(data.size_bytes)],
      ]}
    />
  );
}

export const openGrow = (volume: Volume) =>
  openForm(t('Grow volume'), {
    action: t('Grow volume'),
    text: t('Enlarge the LUN at the array first. Guests keep running.'),
    children: <Growth volume={volume} />,
    submit: async () => {
      const { incomplete } = await change('volume.grow', { volume: volume.uuid });
      if (incomplete) throw new Error(incomplete.message);
      notifyDone(t('The volume fills its LUN'));
    },
  });

const toArgs = ({ uuid }: Volume, { keep }: Values) => ({ name: uuid, keep_files: Boolean(keep) });

function Proof({ volume, values }: { volume: Volume; values: Values }) {
  const query = useOnce('volume.retire', { ...toArgs(volume, values), dry_run: true });
  if (query.error) return <Notice>{query.error.message}</Notice>;
  return (
    <Loaded from={query}>
      {({ hosts, files }) => (
        <>
          <Text size="sm">
            {t('Nothing needs this volume. All hosts unmount it; nothing on its LUN is erased.')}
          </Text>
          <Facts
            rows={[
              [t('Mounted on'), list(hosts)],
              [t('Files'), list(files)],
            ]}
          />
        </>
      )}
    </Loaded>
  );
}

export const openRetire = (volume: Volume) =>
  openDialog(
    `${t('Retire volume')}: ${volume.label}`,
    <Wizard
      steps={() => [
        {
          title: t('Files'),
          fields: [
            {
              key: 'keep',
              label: t('Retire it even if it holds files that no guest uses'),
              help: t('Such as ISO images. They stay on the LUN. Guests must be moved first.'),
              kind: 'switch',
            },
          ],
        },
      ]}
      action={t('Retire volume')}
      review={(values) => <Proof volume={volume} values={values} />}
      submit={async (values) => {
        const task = await startTask('volume.retire', toArgs(volume, values));
        navigate('/volumes');
        return task;
      }}
      success={t('The volume is retired')}
    />,
    true,
  );
