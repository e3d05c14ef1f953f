#!/usr/bin/env node
// The command sierradb of the package sierradb-server. It runs the program in the package for this platform.
const { spawn } = require('node:child_process');
const { constants } = require('node:os');
const { findProgram, platformPackage } = require('./program.cjs');

function fail(message) {
  console.error(`sierradb: ${message}`);
  process.exit(1);
}

let program;
try {
  program = findProgram();
} catch (error) {
  fail(error.message);
}
if (!program) {
  fail(`the package ${platformPackage} is missing: install it from the same release, and do not omit optional ` +
    'dependencies. There are packages for Linux and macOS, on x64 and arm64.');
}

const server = spawn(program, process.argv.slice(2), { stdio: 'inherit' });
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => server.kill(signal));
server.on('exit', (code, signal) => process.exit(code ?? 128 + constants.signals[signal]));
