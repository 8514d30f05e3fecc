// SPDX-License-Identifier: GPL-2.0-or-later
// The menu of a guest in the tree.
import { Menu } from '@mantine/core';
import type { Inventory } from '../api/inventory';
import { GuestMenuItems } from '../guest/menu';
import type { Popup } from './Tree';

export function ContextMenu({
  popup,
  inventory,
  onClose,
}: {
  popup: Popup;
  inventory: Inventory;
  onClose: () => void;
}) {
  return (
    <Menu
      opened
      onClose={onClose}
      position="right-start"
      shadow="md"
      offset={0}
      hideDetached={false}
      clickOutsideEvents={['mousedown', 'touchstart']}
      returnFocus={false}
    >
      <Menu.Target>
        <div style={{ position: 'fixed', left: popup.x, top: popup.y }} />
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Label>{popup.guest.name}</Menu.Label>
        <GuestMenuItems guests={[popup.guest]} inventory={inventory} />
      </Menu.Dropdown>
    </Menu>
  );
}
