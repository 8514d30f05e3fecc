// SPDX-License-Identifier: GPL-2.0-or-later
// Validates the OpenAPI document, and uses api.ts, which test-client.sh has generated from it.
import SwaggerParser from '@apidevtools/swagger-parser';
import assert from 'node:assert/strict';
import * as api from './api.js';

await SwaggerParser.validate('openapi.json', { resolve: { external: false } });

assert.ok(process.env.WEB_URL);
api.defaults.baseUrl = process.env.WEB_URL;
api.defaults.headers = { Authorization: `Bearer ${process.env.WEB_TOKEN}` };
const guest = 'web';

const created = await api.postApiV1GuestCreate({ guest, conf: { memory: '32M' }, disks: ['4M'] });
const memory: number = created.memory_bytes;
assert.equal(memory, 32 << 20);
assert.equal(created.disks?.[0].size_bytes, 4 << 20);
// @ts-expect-error: results are typed, so a key that is not declared does not compile
assert.equal(created.memory, undefined);

const { task } = await api.postApiV1GuestStart({ guest, on: 'a', no_wait: true });
assert.ok(task);
assert.equal((await api.getApiV1TaskWait(task)).state, 'done');

const migration = await api.postApiV1GuestMigrate({ guest, to: 'b' });
assert.deepEqual([migration.from, migration.to], ['a', 'b']);
const running = await api.getApiV1GuestList({ filter: 'state=running,host=b' });
assert.deepEqual(
  running.map(({ uuid }) => uuid),
  [created.uuid],
);

const [first] = await api.getApiV1HostList({ limit: 1 });
const [second] = await api.getApiV1HostList({ limit: 1, cursor: first.next_cursor });
assert.deepEqual([first.name, second.name, second.next_cursor], ['a', 'b', undefined]);

await assert.rejects(api.postApiV1GuestDelete({ guest }), { status: 409 });
assert.equal((await api.postApiV1GuestStop({ guest })).state, 'stopped');
assert.equal((await api.postApiV1GuestDelete({ guest, purge: true })).purged, true);
await assert.rejects(api.getApiV1GuestShow(guest), { status: 404 });

// The same through the resources.
const made = await api.createGuest({ guest, conf: { memory: '32M' }, disks: ['4M'] });
assert.equal((await api.updateGuest(guest, { conf: { description: 'shop' } })).description, 'shop');
assert.equal((await api.getGuest(guest)).uuid, made.uuid);
assert.equal((await api.listGuests({ filter: 'state=stopped' })).length, 1);
assert.equal((await api.deleteGuest(guest, { purge: true })).purged, true);
