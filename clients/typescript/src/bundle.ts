/**
 * Lets the package work in a bundle. An ES module has no `require`, which this package and node-redis need for the modules
 * of Node.js. Bundlers then fall back to a global one, so this module provides that while the package loads.
 */

const needsRequire = !canRequire() && !('require' in globalThis);
if (needsRequire) Reflect.set(globalThis, 'require', requireBuiltin);

export function endLoading(): void {
  if (needsRequire) Reflect.deleteProperty(globalThis, 'require');
}

function canRequire(): boolean {
  try {
    require('node:os'); // eslint-disable-line @typescript-eslint/no-require-imports
    return true;
  } catch {
    return false;
  }
}

function requireBuiltin(name: string): object {
  const found = process.getBuiltinModule?.(name);
  if (!found) throw new Error(`an ESM bundle of sierradb can't load ${name}: bundle its dependencies too, and use Node.js 20.16 or later`);
  return found;
}
