/** Events in SierraDB: append, read, follow. */
export { SierraDB, type Reading, type Stream } from './client.js';
export type { Cluster, ClusterBucket, ClusterMove, ClusterNode, ClusterReplica } from './cluster.js';
export type { Decider, Found } from './decide.js';
export { CertificateRefused, Matched, SierraError, Unknown, WrongVersion } from './errors.js';
export type { Event, Events, Expected, Keyed, New, Options } from './event.js';
export { LATEST } from './follow.js';
export { ERASED, type Deletion, type Erased, type Trim, type Trimmed } from './forget.js';
export type { Group, GroupState, Job, Leased, ListedGroup, Parked } from './groups.js';
export { Park, type Working } from './worker.js';
export { idFrom } from './id-from.js';
export type { Login } from './link.js';
export type { Strictness } from './mistakes.js';
export type { Page } from './page.js';
export type { Query, QueryItem } from './query.js';
export type { DryRun, Duration, Limits, Policy, Retention, Rule, Target } from './retention.js';
export type { Filter } from './selection.js';
export type { Appended } from './transaction.js';
export { reached, since } from './position.js';
