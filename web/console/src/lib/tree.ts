// SPDX-License-Identifier: GPL-2.0-or-later

interface Row<Item> {
  item: Item;
  /** The number of forks above it: a line without forks is not indented. */
  depth: number;
  /** It has siblings. */
  forks: boolean;
}

/** Puts each item after its parent.  One whose parent is unknown is a root. */
export function asTree<Item>(
  items: Item[],
  nameOf: (item: Item) => string,
  parentOf: (item: Item) => string | null | undefined,
): Row<Item>[] {
  const names = new Set(items.map(nameOf));
  const parent = (item: Item) => (names.has(parentOf(item) ?? '') ? parentOf(item) : null);
  const below = (name: string | null, depth: number): Row<Item>[] => {
    const children = items.filter((item) => parent(item) === name);
    const forks = children.length > 1 && items.some(parent);
    return children.flatMap((item) => [
      { item, depth, forks },
      ...below(nameOf(item), depth + Number(forks)),
    ]);
  };
  return below(null, 0);
}
