// SPDX-License-Identifier: GPL-2.0-or-later
import { Button, useComputedColorScheme, useMantineColorScheme } from '@mantine/core';
import { Moon, Sun } from 'lucide-react';
import { language, LANGUAGES, setLanguage, t } from '../i18n';
import { IconTool } from '../ui/parts';

/** The switches for the language and the color scheme. */
export function Preferences() {
  // Without keepTransitions, Mantine adds a style element.
  const { setColorScheme } = useMantineColorScheme({ keepTransitions: true });
  const dark = useComputedColorScheme() === 'dark';
  const other = language.get() === 'en' ? 'es' : 'en';
  return (
    <>
      <Button
        variant="subtle"
        color="gray"
        size="compact-sm"
        fw={500}
        lang={other}
        onClick={() => setLanguage(other)}
      >
        {LANGUAGES[other]}
      </Button>
      <IconTool
        icon={dark ? Sun : Moon}
        label={dark ? t('Light theme') : t('Dark theme')}
        onClick={() => setColorScheme(dark ? 'light' : 'dark')}
      />
    </>
  );
}
