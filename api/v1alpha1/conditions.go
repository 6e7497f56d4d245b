package v1alpha1

// Condition types of a RateLimitPolicy and of an EnforcerPool. Each has an
// observedGeneration. True is the wanted value of all of them, except Moved,
// Reconciling, Stalled, ValuesMissing and Warning.
const (
	// ConditionAccepted says whether the policy is valid, alone and together with
	// the other policies. It does not say whether enforcers run it.
	//
	// Reasons for True: Accepted.
	// Reasons for False: Invalid, DomainConflict, BudgetExceeded, EnforcersTooOld,
	// PoolNotFound, NotAllowedByPool, TableNotAllowed, CountsConflict, Superseded,
	// Terminating.
	ConditionAccepted = "Accepted"

	// ConditionProgrammed says whether every ready enforcer of the pool runs this
	// generation of the policy, with the current defaults of the pool. It returns
	// to False when an enforcer falls behind or loses the policy. The message
	// counts the enforcers. It names those that lag and those that are too old
	// for a field of the policy.
	//
	// Reasons for True: Programmed.
	// Reasons for False: Pending, NoEnforcers, NotAccepted, BudgetExceeded.
	ConditionProgrammed = "Programmed"

	// ConditionMoved says that a policy got another pool with this generation, so
	// its old pool stopped enforcing it. Proxies that still ask the old pool are
	// not limited by it. It is absent otherwise.
	//
	// Reasons for True: PoolChanged.
	ConditionMoved = "Moved"

	// ConditionTableLoaded says whether every ready enforcer has the current rows
	// of spec.table. It is absent without a table. Ready is False only while an
	// enforcer has no rows at all, because older rows keep working.
	//
	// Reasons for True: Loaded.
	// Reasons for False: TableMissing, NotSynced, BudgetExceeded.
	ConditionTableLoaded = "TableLoaded"

	// ConditionWarning says that a policy is in force, but probably has a
	// mistake. The message names each limit and the remedy. The
	// condition is absent otherwise. Ready does not depend on it. A pool has it
	// with the reason LimitsPaused, CountsLost, CheckpointsFailed, CheckpointsFull,
	// WrongClock, DeniedByMesh, QuotaRemoved, BindingFailed or CrowdedNode, or that of GatewaysProgrammed or CountsStored.
	//
	// Reasons for True: SuspectLimit, TrafficMismatch, AmbiguousRoute,
	// TooManyAncestors, CannotWait, FailsOpen, ServiceNotFound, Forbidden, Reconciling,
	// NoDatabase, Unsupported, ValueChanged, NoTraffic, QuotaRemoved, DeniedByMesh,
	// LimitsPaused, OverrideEnded, BansSuspended, SuspectRows, CountsLost, CrowdedNode,
	// CheckpointsFailed, CheckpointsFull, WrongClock, BindingFailed, CreditsExposed.
	ConditionWarning = "Warning"

	// ConditionPublished says whether the pool's document is in its ConfigMaps.
	//
	// Reasons for True: Published.
	// Reasons for False: PublishFailed.
	ConditionPublished = "Published"

	// ConditionAvailable says whether all desired enforcers of a pool are ready.
	// A pool with spec.serviceName does not have it.
	//
	// Reasons for True: Available.
	// Reasons for False: Unavailable.
	ConditionAvailable = "Available"

	// ConditionProgressing says whether the enforcers match the pool's spec, or
	// are being replaced by enforcers that do. It is False when that makes no
	// progress. A pool with spec.serviceName does not have it.
	//
	// Reasons for True: RolledOut, RollingOut.
	// Reasons for False: BuildFailed, InvalidCertificateRef, InvalidSecretRef, Stuck.
	ConditionProgressing = "Progressing"

	// ConditionReconciling says that a policy or pool is not in force yet, but may
	// get there by itself. It is absent otherwise, and while Stalled is True. Flux,
	// Argo CD and other tools that follow kstatus keep waiting.
	//
	// Reasons for True: the reason of Ready. A pool also has ImageNotPulled,
	// NoVolumes, NotSynced and RestoringCounts.
	ConditionReconciling = "Reconciling"

	// ConditionStalled says that a policy or pool needs help, so those tools report
	// a failure. It is absent otherwise. A problem that another object of the same
	// commit may solve, such as a missing route or pool, is Reconciling for its
	// first 30 seconds. The condition ends by itself once its cause is gone.
	//
	// Reasons for True: the reason of Ready. A pool also has ImageNotPulled,
	// NoVolumes, NotSynced and EarlierCountsFound.
	ConditionStalled = "Stalled"

	// ConditionScaling says whether the pool's autoscaler can read its metrics
	// and scale. It is absent without spec.autoscaling, and until the autoscaler
	// has tried to read its metrics. Ready does not depend on it, because the
	// existing enforcers work without it.
	//
	// Reasons for True: Scaling.
	// Reasons for False: NotScaling.
	ConditionScaling = "Scaling"

	// ConditionCountsStored says whether every ready enforcer stores its counts.
	// It is absent without spec.storage. Ready does not depend on it, because
	// enforcers count without it. During a move from volumes to PostgreSQL, it is
	// False until the old enforcers have handed over their counts.
	//
	// Reasons for True: Stored, MigrationFailed.
	// Reasons for False: NotStored, NotSynced, NoEnforcers, NoVolumes.
	ConditionCountsStored = "CountsStored"

	// ConditionGlobalLimitsShared says whether a pool counts its limits with scope
	// Global together with the other pools of its database. It is absent without a
	// database. Ready does not depend on it, because enforcers count without it.
	//
	// Reasons for True: Shared, VersionsDiffer.
	// Reasons for False: CountedApart, NotSynced, NoEnforcers.
	ConditionGlobalLimitsShared = "GlobalLimitsShared"

	// ConditionProtected says whether a pool keeps namespaces from each other's
	// quotas. The message says what is open, and which setting closes it. Ready
	// does not depend on it.
	//
	// Reasons for True: Restricted.
	// Reasons for False: Open, Baseline, Pending.
	// Reasons for Unknown: Pending, NoEnforcers.
	ConditionProtected = "Protected"

	// ConditionReady summarizes the other conditions, for kstatus, Argo CD, Flux
	// and kubectl wait. A policy is ready when it is accepted and programmed,
	// also in each entry of status.ancestors. A pool is ready when its document is
	// published, its enforcers match the spec, and every ready enforcer runs the
	// document.
	//
	// Reasons for True: Ready.
	// Reasons for False: the reason of the first condition that is not True. A
	// pool also has RollingOut, NoEnforcers, Pending, Apart, WrongNamespace and
	// Terminating.
	ConditionReady = "Ready"
)

// Reasons of conditions.
const (
	// ReasonAccepted: the policy compiles, and its domain belongs to its
	// namespace. The message has a warning if the policy stays in force although
	// it is above a budget, or too new for an enforcer.
	ReasonAccepted = "Accepted"

	// ReasonSuspectLimit: a limit cannot do what it says, for example because no
	// request can meet its conditions.
	ReasonSuspectLimit = "SuspectLimit"

	// ReasonTrafficMismatch: the key of a limit does not tell the clients of its
	// recent requests apart. The warning ends when it does again, or after ten
	// minutes without requests.
	ReasonTrafficMismatch = "TrafficMismatch"

	// ReasonCannotWait: a limit with wait has denied requests at once, because
	// their callers declared no time to wait. The warning ends after ten minutes
	// without such a denial. A Gateway without maxWait causes it without traffic.
	ReasonCannotWait = "CannotWait"

	// ReasonFailsOpen: an enforced limit has onUnreachable Deny, but its Gateway
	// admits all requests while no enforcer answers.
	ReasonFailsOpen = "FailsOpen"

	// ReasonCreditsExposed: a limit has credits, and every pod may charge its pool,
	// which is neither narrowed by allowedClients nor has protection Restricted.
	ReasonCreditsExposed = "CreditsExposed"

	// ReasonServiceNotFound: inFlight.perEndpointOf names a Service that does not
	// exist or has no EndpointSlice. The limit has the slots of one endpoint.
	ReasonServiceNotFound = "ServiceNotFound"

	// ReasonInvalid: an expression does not compile, or a value is out of range.
	// The message names the field and the position in the expression. The last
	// accepted version, if any, stays in force.
	ReasonInvalid = "Invalid"

	// ReasonDomainConflict: the domain belongs to another namespace, by
	// spec.domains of the pool, by its name or by an older policy. The last
	// accepted version, if any, stays in force, unless its domain now belongs to
	// another namespace too.
	ReasonDomainConflict = "DomainConflict"

	// ReasonCountsConflict: because of the field formerly, a limit would have the
	// same counts as a limit of another policy. The message names that limit.
	ReasonCountsConflict = "CountsConflict"

	// ReasonSuperseded: a newer policy has taken over a limit and its counts, as
	// while a policy is renamed. The other limits stay in force.
	ReasonSuperseded = "Superseded"

	// ReasonQuotaRemoved: a quota has disappeared while clients had used some of
	// it. The message says how a renamed limit continues its counts. The warning
	// ends when they apply again, or after one period, and at most after a day.
	// A quota whose period shrinks to less than half gets this warning too. If the
	// new period is below an hour, the warning lasts for the whole former period.
	ReasonQuotaRemoved = "QuotaRemoved"

	// ReasonOverrideEnded: the time in the field until of an override has passed.
	ReasonOverrideEnded = "OverrideEnded"

	// ReasonBansSuspended: a limit begins no bans for one period after a pause.
	ReasonBansSuspended = "BansSuspended"

	// ReasonSuspectRows: the policy's table has values that limits may misread,
	// no row for the key of an override, or rows of one client with different credits.
	ReasonSuspectRows = "SuspectRows"

	// ReasonLimitsPaused: the pool has spec.limitsPaused, so its limits deny and
	// delay nothing.
	ReasonLimitsPaused = "LimitsPaused"

	// ReasonDeniedByMesh: the Istio sidecar of an enforcer has denied a call in the
	// last minute. If the caller is a proxy that fails open, its limits are off.
	ReasonDeniedByMesh = "DeniedByMesh"

	// ReasonBudgetExceeded: the policy needs more memory than an expression, its
	// namespace or its pool may have, or it makes calls too expensive. The message
	// has the figure and the remedy. The last accepted version, if any, stays in
	// force. For TableLoaded, the tables of the namespace exceed their maxSize.
	ReasonBudgetExceeded = "BudgetExceeded"

	// ReasonEnforcersTooOld: an enforcer or guest of the pool could not load the
	// policy. The message names its release and the field. The last accepted
	// version, if any, stays in force.
	ReasonEnforcersTooOld = "EnforcersTooOld"

	// ReasonPoolNotFound: spec.poolRef names an EnforcerPool that does not exist.
	ReasonPoolNotFound = "PoolNotFound"

	// ReasonNotAllowedByPool: the pool's spec.allowedNamespaces does not include
	// the policy's namespace. No version of the policy is in force.
	ReasonNotAllowedByPool = "NotAllowedByPool"

	// ReasonTableNotAllowed: the policy has spec.table, but its pool has no
	// database, has guests, or does not list the namespace in spec.tables. The
	// last accepted version, if any, stays in force.
	ReasonTableNotAllowed = "TableNotAllowed"

	// ReasonLoaded: every ready enforcer has the current rows of the table.
	ReasonLoaded = "Loaded"

	// ReasonTableMissing: a ready enforcer lacks the table, so it cannot check the
	// limits that read it. The message has the cause.
	ReasonTableMissing = "TableMissing"

	// ReasonNoDatabase: a limit has notifyAt, but the pool has no database for
	// its rows.
	ReasonNoDatabase = "NoDatabase"

	// ReasonPoolChanged: spec.poolRef names another pool than before. The message
	// names the old one.
	ReasonPoolChanged = "PoolChanged"

	// ReasonProgrammed: every ready enforcer runs this generation.
	ReasonProgrammed = "Programmed"

	// ReasonPending: at least one ready enforcer does not run this generation
	// completely yet.
	ReasonPending = "Pending"

	// ReasonNoEnforcers: the pool has no ready enforcer.
	ReasonNoEnforcers = "NoEnforcers"

	// ReasonNotAccepted: the policy is not accepted, so enforcers do not run this
	// generation.
	ReasonNotAccepted = "NotAccepted"

	// ReasonPublished: the document is in the pool's ConfigMaps.
	ReasonPublished = "Published"

	// ReasonPublishFailed: the API server rejected the ConfigMaps. The message
	// has the error.
	ReasonPublishFailed = "PublishFailed"

	// ReasonAvailable: all desired enforcers are ready.
	ReasonAvailable = "Available"

	// ReasonUnavailable: some of the desired enforcers are not ready. The message
	// names their pods, with the reason of each.
	ReasonUnavailable = "Unavailable"

	// ReasonRolledOut: every enforcer matches the spec.
	ReasonRolledOut = "RolledOut"

	// ReasonRollingOut: enforcers are being replaced by ones that match the spec.
	ReasonRollingOut = "RollingOut"

	// ReasonStuck: the replacement made no progress for ten minutes. The message
	// quotes the Deployment, and names the pods that are not ready, with the
	// reason of each. With volumes, the reason stays RollingOut.
	ReasonStuck = "Stuck"

	// ReasonImageNotPulled: a pod of the pool cannot pull its image. The message
	// names the pod, and quotes its node.
	ReasonImageNotPulled = "ImageNotPulled"

	// ReasonRestoringCounts: the pool has run without its database, and is about to
	// return to the counts that are stored there.
	ReasonRestoringCounts = "RestoringCounts"

	// ReasonEarlierCountsFound: the storage has counts of an earlier pool, which
	// cannot be added to the current ones. Choose with spec.storage.keepCounts.
	ReasonEarlierCountsFound = "EarlierCountsFound"

	// ReasonBuildFailed: the API server rejected an object of the pool. The
	// message names the object and has the error.
	ReasonBuildFailed = "BuildFailed"

	// ReasonInvalidCertificateRef: spec.tls names an object that does not exist
	// or that has no usable certificate. The message names the field and the
	// object.
	ReasonInvalidCertificateRef = "InvalidCertificateRef"

	// ReasonInvalidSecretRef: spec.storage.postgres names a Secret that does not
	// exist.
	ReasonInvalidSecretRef = "InvalidSecretRef"

	// ReasonScaling: the autoscaler has a value for each of its metrics.
	ReasonScaling = "Scaling"

	// ReasonNotScaling: a metric of the autoscaler is missing, or it cannot
	// scale. The message quotes the autoscaler.
	ReasonNotScaling = "NotScaling"

	// ReasonStored: every ready enforcer stores its counts.
	ReasonStored = "Stored"

	// ReasonMigrationFailed: every ready enforcer stores its counts, but in the
	// schema of an earlier release. The message has the cause and the remedy.
	ReasonMigrationFailed = "MigrationFailed"

	// ReasonNotStored: the newest counts of an enforcer are only in its memory,
	// or it may have lost counts in the last hour. The message names the enforcer and its problem.
	ReasonNotStored = "NotStored"

	// ReasonNotSynced: an enforcer has not synced with the database for more than
	// ten seconds, or not since its start. The message has the cause.
	ReasonNotSynced = "NotSynced"

	// ReasonShared: every ready enforcer syncs its Global limits. The message names
	// the pools that share them.
	ReasonShared = "Shared"

	// ReasonVersionsDiffer: the pool shares its Global limits, but another pool has
	// other rates for one of them. The message names the limits and the pools.
	ReasonVersionsDiffer = "VersionsDiffer"

	// ReasonCountedApart: the pool stores its counts in the database, but cannot
	// share them with the other pools. The message has the cause.
	ReasonCountedApart = "CountedApart"

	// ReasonNoVolumes: no PersistentVolumeClaim of the pool has a volume, so
	// spec.storage can still change. The message names the StorageClass.
	ReasonNoVolumes = "NoVolumes"

	// ReasonOpen: spec.protection is Open. Whoever reaches the enforcers can
	// charge, refund, read and reset every quota.
	ReasonOpen = "Open"

	// ReasonBaseline: spec.protection is Baseline. Resets and refunds are
	// protected, but any caller can charge the limits of any namespace.
	ReasonBaseline = "Baseline"

	// ReasonRestricted: spec.protection is Restricted. Callers are bound to
	// namespaces too.
	ReasonRestricted = "Restricted"

	// ReasonApart: some enforcers have not received anything from each other for
	// seconds, so they do not share their counts. The message names them, and the
	// port that must be open.
	ReasonApart = "Apart"

	// ReasonCountsLost: all enforcers of a pool with quotas have started from zero,
	// or some counts may be lost because two enforcers crashed together or a
	// hand-over was cut off. The warning ends after a day, or when a backup of all
	// the lost counts is restored.
	ReasonCountsLost = "CountsLost"

	// ReasonCheckpointsFailed: a pool without storage cannot save its usage in
	// Secrets. The message has the cause.
	ReasonCheckpointsFailed = "CheckpointsFailed"

	// ReasonCheckpointsFull: those Secrets have no room for all usage, so the pool
	// needs volumes.
	ReasonCheckpointsFull = "CheckpointsFull"

	// ReasonWrongClock: the clock of an enforcer's node differs from the time of the
	// pool by more than 30 seconds. The message names the enforcer. It cannot join
	// until the clocks agree. If it is running already, it keeps the pool's time.
	ReasonWrongClock = "WrongClock"

	// ReasonBindingFailed: the API server has refused a Role or RoleBinding by which
	// teams or observers reach the enforcers. An earlier version stays in force. The
	// message has the error.
	ReasonBindingFailed = "BindingFailed"

	// ReasonCrowdedNode: one node runs more than half of the enforcers, although the
	// labels and taints of another node allow them. The message names a pod to delete.
	ReasonCrowdedNode = "CrowdedNode"

	// ReasonWrongNamespace: the pool is not in the namespace of the operator, so
	// no enforcers run for it. The message names that namespace.
	ReasonWrongNamespace = "WrongNamespace"

	// ReasonTerminating: the pool is deleted, but a finalizer keeps it. No change of
	// the pool or of its policies reaches the enforcers.
	ReasonTerminating = "Terminating"

	// ReasonReady: every condition that Ready summarizes is True.
	ReasonReady = "Ready"
)
