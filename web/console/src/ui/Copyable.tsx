// SPDX-License-Identifier: GPL-2.0-or-later
// A command or a token, with a button that copies it.
import { Button, Code, CopyButton } from '@mantine/core';
import { t } from '../i18n';

export function Copyable({ label, text, copy }: { label: string; text: string; copy: string }) {
  return (
    <div className="column" role="group" aria-label={label}>
      <Code className="message" p="xs">
        {text}
      </Code>
      <div className="row end">
        <CopyButton value={text}>
          {(clipboard) => (
            <Button size="xs" variant="default" onClick={clipboard.copy}>
              {clipboard.copied ? t('Copied') : copy}
            </Button>
          )}
        </CopyButton>
      </div>
    </div>
  );
}
