#!/usr/bin/env node
/** `witan-helm`: `witan helm` as one executable, for tools that run Helm. */
import { start } from './start.mjs';

process.argv.splice(2, 0, 'helm');
await start('witan', 'packages/devcluster/src/main.ts');
