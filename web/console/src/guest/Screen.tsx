// SPDX-License-Identifier: GPL-2.0-or-later
// The guest's screen, by noVNC.
import { Button, Menu } from '@mantine/core';
import RFB from '@novnc/novnc';
import { Keyboard } from 'lucide-react';
import { useCallback, useRef } from 'react';
import type { Guest } from '../api/types';
import { t } from '../i18n';
import { mayTakeFocus, useLink, Viewer, type Attach } from './Viewer';

/** An X11 keysym and a KeyboardEvent.code. */
type Key = [number, string];
const CTRL: Key = [0xffe3, 'ControlLeft'];
const ALT: Key = [0xffe9, 'AltLeft'];

/** Combinations that the user's own desktop would intercept. */
const COMBINATIONS: Record<string, Key[]> = {
  'Ctrl+Alt+Del': [CTRL, ALT, [0xffff, 'Delete']],
  'Ctrl+Alt+F1': [CTRL, ALT, [0xffbe, 'F1']],
  'Ctrl+Alt+F2': [CTRL, ALT, [0xffbf, 'F2']],
  'Ctrl+Alt+F7': [CTRL, ALT, [0xffc4, 'F7']],
  'Alt+Tab': [ALT, [0xff09, 'Tab']],
  Windows: [[0xffeb, 'MetaLeft']],
};

export default function Screen({ guest }: { guest: Guest }) {
  const surface = useRef<HTMLDivElement>(null);
  const current = useRef<RFB>();
  const attach = useCallback<Attach>((socket, ready) => {
    const rfb = new RFB(surface.current ?? document.body, socket);
    current.current = rfb;
    rfb.scaleViewport = true;
    rfb.background = 'transparent';
    rfb.addEventListener('connect', () => {
      ready();
      if (mayTakeFocus()) rfb.focus();
    });
    return () => {
      if (socket.readyState < WebSocket.CLOSING) rfb.disconnect();
    };
  }, []);
  const link = useLink(guest, 'screen', attach);
  const press = (keys: Key[]) => {
    for (const key of keys) current.current?.sendKey(...key, true);
    for (const key of [...keys].reverse()) current.current?.sendKey(...key, false);
    current.current?.focus();
  };
  return (
    <Viewer guest={guest} link={link} surface={surface}>
      <Menu shadow="md" returnFocus={false}>
        <Menu.Target>
          <Button
            size="xs"
            variant="default"
            leftSection={<Keyboard size={14} />}
            disabled={!link.connected}
          >
            {t('Send keys')}
          </Button>
        </Menu.Target>
        <Menu.Dropdown>
          {Object.entries(COMBINATIONS).map(([label, keys]) => (
            <Menu.Item key={label} onClick={() => press(keys)}>
              {label}
            </Menu.Item>
          ))}
        </Menu.Dropdown>
      </Menu>
    </Viewer>
  );
}
