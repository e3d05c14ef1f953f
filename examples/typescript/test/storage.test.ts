import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import Sqlite from 'better-sqlite3';
import { migrations } from '../src/catalog.js';
import { openSqlite } from '../src/storage.js';

test('a start does not replace a table of checkpoints that was dropped', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'courses-'));
  const path = join(folder, 'catalog.db');
  const file = new Sqlite(path);
  t.after(() => {
    file.close();
    rmSync(folder, { recursive: true });
  });
  openSqlite(path, migrations).close();
  file.exec('DROP TABLE sierradb_checkpoints');
  openSqlite(path, migrations).close();
  assert.throws(() => file.exec('SELECT * FROM sierradb_checkpoints'), /no such table/);
});
