// Finds the server's program, for the command sierradb and for the fixtures of the package sierradb.
const { createHash } = require('node:crypto');
const { readFileSync } = require('node:fs');
const path = require('node:path');

const platformPackage = `sierradb-server-${process.platform}-${process.arch}`;
let verified;

/**
 * Returns the path of this release's program, or undefined if the package for this platform is not installed. It throws if
 * all packages of that name have another program.
 *
 * pnpm fetches a dependency from the registry even if the project names a file for it, and anybody may publish a package of
 * that name. So only the checksum tells which of the installed programs belongs to the release.
 */
function findProgram() {
  if (verified) return verified;
  const { version, checksums } = JSON.parse(readFileSync(path.join(__dirname, 'package.json'), 'utf8'));
  const programs = [...new Set([__dirname, process.cwd()].flatMap(withParents).flatMap(programSeenFrom))];
  verified = programs.find((program) => sha256(program) === checksums[platformPackage]);
  if (verified || programs.length === 0) return verified;
  throw new Error(`${programs[0]} is not the program of sierradb-server ${version}, because its checksum differs: install ` +
    `the package ${platformPackage} from the folder server of the same release`);
}

function withParents(folder) {
  return path.dirname(folder) === folder ? [folder] : [folder, ...withParents(path.dirname(folder))];
}

function programSeenFrom(folder) {
  try {
    return [require.resolve(`${platformPackage}/sierradb`, { paths: [folder] })];
  } catch {
    return [];
  }
}

function sha256(file) {
  return createHash('sha256').update(readFileSync(file)).digest('hex');
}

module.exports = { findProgram, platformPackage };
