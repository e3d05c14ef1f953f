// The package is found, with its types, in every way that programs look for it, and old programs go on to work.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import * as ts from 'typescript';
import { folder, Server } from './server.js';

const node = (...words: string[]) => promisify(execFile)(process.execPath, words);

/** A folder in which the package is installed. */
function project(manifest: object): string {
  const dir = folder();
  mkdirSync(join(dir, 'node_modules'));
  symlinkSync(resolve('.'), join(dir, 'node_modules', 'sierradb'), 'junction');
  writeFileSync(join(dir, 'package.json'), JSON.stringify(manifest));
  return dir;
}

const program = `import { ERASED, FORGOTTEN, SierraDB, type Event } from 'sierradb';
export { temporaryClient } from 'sierradb/testing';
const db = new SierraDB<{ Counted: number }>('redis://127.0.0.1:1');
export const next = (e: Event<{ Counted: number }>): number => e.data + 1;
export const hasData = (e: Event<{ Counted: number }>): boolean => e.name !== ERASED && e.name !== FORGOTTEN;
export const version: Promise<number> = db.append('a', 'Counted', 1);
// @ts-expect-error the data of this event is a number
export const wrong = db.append('a', 'Counted', 'one');
`;

const { ModuleKind, ModuleResolutionKind } = ts;
const parsed = new Map<string, ts.SourceFile | undefined>();

for (const [module, moduleResolution, type] of [
  [ModuleKind.CommonJS, ModuleResolutionKind.Node10, 'commonjs'],
  [ModuleKind.Node16, ModuleResolutionKind.Node16, 'commonjs'],
  [ModuleKind.Node16, ModuleResolutionKind.Node16, 'module'],
  [ModuleKind.NodeNext, ModuleResolutionKind.NodeNext, 'module'],
  [ModuleKind.ESNext, ModuleResolutionKind.Bundler, 'module'],
] as const) {
  test(`types by ${ModuleResolutionKind[moduleResolution]}, ${type}`, () => {
    const file = join(project({ type }), 'program.ts');
    writeFileSync(file, program);
    const options: ts.CompilerOptions = { module, moduleResolution, ignoreDeprecations: '6.0', strict: true, target: ts.ScriptTarget.ES2022, types: ['node'], typeRoots: [resolve('node_modules/@types')] };
    const host = ts.createCompilerHost(options);
    const parse = host.getSourceFile.bind(host);
    // Only what the test is about is parsed each time.
    host.getSourceFile = (name, how) => {
      if (!/@types|\/typescript\/lib\//.test(name)) return parse(name, how);
      if (!parsed.has(name)) parsed.set(name, parse(name, how));
      return parsed.get(name);
    };
    const compiled = ts.createProgram([file], options, host);
    const faults = [...compiled.getOptionsDiagnostics(), ...compiled.getSourceFiles().filter((f) => f.fileName === file || f.fileName.includes('/dist/src/')).flatMap((f) => compiled.getSemanticDiagnostics(f))];
    assert.ok(compiled.getSourceFiles().some((f) => f.fileName.endsWith('/dist/src/index.d.ts')));
    assert.deepEqual(faults.map((f) => ts.flattenDiagnosticMessageText(f.messageText, ' ')), []);
  });
}

test('require and import', async () => {
  const dir = project({});
  writeFileSync(join(dir, 'a.cjs'), `import('sierradb').then((esm) => console.log(Object.keys(require('sierradb')).every((name) => require('sierradb')[name] === esm[name])));`);
  writeFileSync(join(dir, 'b.mjs'), `import { LATEST, SierraDB, SierraError, Unknown, WrongVersion } from 'sierradb'; console.log(new WrongVersion('a') instanceof SierraError);`);
  for (const file of ['a.cjs', 'b.mjs']) assert.equal((await node(join(dir, file))).stdout, 'true\n');
});

test('a minified ESM bundle', async (t) => {
  const { url } = await Server.start(t);
  const dir = project({});
  const contents = `import { SierraDB } from 'sierradb';
    const db = new SierraDB(process.argv[2]);
    console.log(await db.append('a', 'One'), await db.append('a', 'Two', 1, { expected: 7 }).catch((e) => e.name), 'require' in globalThis);
    db.close();`;
  const outfile = join(dir, 'bundle.mjs');
  await build({ stdin: { contents, resolveDir: dir }, outfile, bundle: true, minify: true, platform: 'node', format: 'esm' });
  assert.equal((await node(outfile, url)).stdout, '0 WrongVersion false\n');
});
