// SPDX-License-Identifier: GPL-2.0-or-later
// Bundles src/ into dist/.  Files in dist/assets/ have a hash in their name, and a gzip copy.
// first-bundle.json says what the first page loads, for a test.
import { build } from 'esbuild';
import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';

const out = 'dist.new';

/** The licence texts of the packages that the bundle contains. */
function licences(inputs) {
  const folders = inputs.map((file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0]);
  const describe = (folder) => {
    const { name, version, license } = JSON.parse(fs.readFileSync(`${folder}/package.json`));
    const files = fs.readdirSync(folder).filter((file) => /^licen[cs]e/i.test(file));
    const texts = files.map((file) => fs.readFileSync(path.join(folder, file), 'utf8'));
    return [`==== ${name} ${version} (${license})`, ...texts].join('\n\n');
  };
  return [...new Set(folders.filter(Boolean))].sort().map(describe).join('\n\n');
}

fs.rmSync(out, { recursive: true, force: true });
const { metafile } = await build({
  entryPoints: ['src/main.tsx'],
  outdir: `${out}/assets`,
  entryNames: '[name]-[hash]',
  chunkNames: '[name]-[hash]',
  bundle: true,
  splitting: true,
  minify: true,
  format: 'esm',
  target: 'es2022',
  legalComments: 'none',
  metafile: true,
  logLevel: 'warning',
});

const early = await build({
  entryPoints: ['src/early.ts'],
  outdir: `${out}/assets`,
  entryNames: '[name]-[hash]',
  bundle: true,
  minify: true,
  metafile: true,
});

const isStatic = ({ kind }) => kind === 'import-statement';
const url = (file) => file.slice(out.length);
const outputs = Object.entries(metafile.outputs);
const [script, main] = outputs.find(([, output]) => output.entryPoint === 'src/main.tsx');
const tags = [
  `<script src="${url(Object.keys(early.metafile.outputs)[0])}"></script>`,
  `<link rel="stylesheet" href="${url(main.cssBundle)}" />`,
  `<script type="module" src="${url(script)}"></script>`,
  ...main.imports
    .filter(isStatic)
    .map((chunk) => `<link rel="modulepreload" href="${url(chunk.path)}" />`),
];
const page = fs.readFileSync('public/index.html', 'utf8');
fs.writeFileSync(`${out}/index.html`, page.replace('<!-- assets -->', tags.join('\n    ')));
fs.copyFileSync('public/icon.svg', `${out}/icon.svg`);
fs.writeFileSync(
  `${out}/licenses.txt`,
  licences(outputs.flatMap(([, o]) => Object.keys(o.inputs))),
);
for (const [file] of outputs) fs.writeFileSync(`${file}.gz`, gzipSync(fs.readFileSync(file)));
const first = [script, ...main.imports.filter(isStatic).map((chunk) => chunk.path)];
fs.writeFileSync(
  'first-bundle.json',
  JSON.stringify({
    gzip_bytes: [main.cssBundle, ...first].reduce(
      (sum, file) => sum + fs.statSync(`${file}.gz`).size,
      0,
    ),
    sources: first.flatMap((file) => Object.keys(metafile.outputs[file].inputs)),
  }),
);
fs.rmSync('dist', { recursive: true, force: true });
fs.renameSync(out, 'dist');
