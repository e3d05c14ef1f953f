/** Events in SierraDB: append, read, follow. */
import { endLoading } from './bundle.js'; // before all other modules

export { Aggregate, type AggregateOptions, type Loaded, type Snapshotting } from './aggregate.js';
export { Cache } from './cache.js';
export { CHECKPOINT_TABLE_SQL } from './checkpoint.js';
export { SierraDB, type ClientOptions, type Reading, type Stream } from './client.js';
export type { Cluster, ClusterBucket, ClusterMove, ClusterNode, ClusterReplica } from './cluster.js';
export { json, type Codec } from './codec.js';
export { sqlite, type Database } from './database.js';
export type { Decider, Deciding, Finding, Found } from './decide.js';
export type { Duration } from './duration.js';
export { CertificateRefused, IncompleteHistory, Matched, SierraError, Unknown, Unreadable, WrongVersion } from './errors.js';
export { eventType, Forgotten, type EventType, type EventTypeOptions, type Typed } from './event-type.js';
export type { Event, Events, Expected, Keyed, New, Options } from './event.js';
export { LATEST, START, type Following, type Paging } from './follow.js';
export type { ForgetOptions } from './forget-stream.js';
export { ERASED, FORGOTTEN, type AwaitDeletedOptions, type DeletedOptions, type Deletion, type Erased, type Trim, type Trimmed } from './forget.js';
export { DUE } from './groups.js';
export type {
  Group, GroupChanges, GroupConsumer, GroupState, Job, Leased, ListedGroup, Parked, Pause, PendingEvent,
} from './groups.js';
export type { JobState } from './job-state.js';
export type { Move, MovePreview } from './move.js';
export type { Working } from './worker.js';
export { idFrom } from './id-from.js';
export type { TraceContext, Tracing } from './lineage.js';
export type { Login } from './link.js';
export type { Strictness } from './mistakes.js';
export type { Correlating, Handled, Once } from './once.js';
export { Later, Park } from './outcome.js';
export type { Page } from './page.js';
export { postgres } from './postgres.js';
export type { Projection } from './projection.js';
export type { ReadModel, Waiting } from './read-model.js';
export { batched, evolver, ignore, IGNORE, ignoreOthers, on, projection, queued, worker } from './readers.js';
export type { Case, Named } from './readers.js';
export type { Query, QueryItem } from './query.js';
export type { Queue, Statement } from './queue.js';
export type { DryRun, Policy, Retention, Target } from './retention.js';
export type { Filter, Selected } from './selection.js';
export type { TracedCall } from './spans.js';
export type { Appended } from './transaction.js';
export { reached, refilter, since } from './position.js';

endLoading();
