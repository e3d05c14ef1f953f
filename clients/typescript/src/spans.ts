/** The spans of appends, loads and decisions. */
import { parseAddresses } from './addresses.js';
import type { Tracing } from './lineage.js';

/**
 * Describes a call for its span. `target` is the stream, that of the first event, or the key of a decision by a query. `host` and
 * `port` are those of the client's first address. `logErrorTexts` is the client's option.
 */
export type TracedCall = {
  operation: 'append' | 'load' | 'decide';
  target: string;
  host: string;
  port: number;
  logErrorTexts?: boolean | undefined;
};

/** Runs a call in its span, if it gets one. */
export type InSpan = <Result>(operation: TracedCall['operation'], target: string, call: () => Promise<Result>) => Promise<Result>;

export function spansOf(tracing: Tracing | undefined, url: string, logErrorTexts: boolean): InSpan {
  const wrapCall = tracing?.wrapCall?.bind(tracing);
  if (!wrapCall) return (_operation, _target, call) => call();
  const { host, port } = parseAddresses(url, true)[0]!;
  return (operation, target, call) => wrapCall({ operation, target, host, port, logErrorTexts }, call);
}
