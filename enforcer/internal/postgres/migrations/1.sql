-- Version 1 of the schema. Times in bigint are nanoseconds since 1970.

-- A space has the usage records of one pool under one hash seed. Each seed also has a space for the limits
-- with scope Global, which has no row here.
CREATE TABLE sluice.spaces (
    id         bigint PRIMARY KEY,   -- hash of pool and seed
    pool       text NOT NULL,
    seed       bytea NOT NULL,
    born       bigint NOT NULL,      -- decides between two seeds
    written_at timestamptz NOT NULL,
    expires_at timestamptz NOT NULL  -- no record of the pool counts after this time
);

-- The seed of the pools that share their Global limits. The table has at most one row.
CREATE TABLE sluice.shared_seed (
    single boolean PRIMARY KEY DEFAULT true CHECK (single),
    seed   bytea NOT NULL
);

-- The heartbeat of each enforcer.
CREATE TABLE sluice.enforcers (
    pool               text NOT NULL,
    node               text NOT NULL,
    space              bigint NOT NULL,
    heartbeat          bigint NOT NULL,      -- changes with each heartbeat, so the enforcer notices a restore
    seen_at            timestamptz NOT NULL,
    stopped            boolean NOT NULL,     -- it has written all that it had
    counters           bigint NOT NULL,      -- in its memory
    shares             boolean NOT NULL,     -- its pool has Global limits
    retention          interval NOT NULL,
    written_until      bigint NOT NULL,      -- it has written all earlier changes
    pool_written_until bigint NOT NULL,      -- so have all enforcers that it knows
    owned              bytea NOT NULL,       -- one bit for each partition of the keys
    PRIMARY KEY (pool, node)
) WITH (fillfactor = 20);

CREATE TABLE sluice.limits (
    id        bigint PRIMARY KEY,
    namespace text NOT NULL,
    policy    text NOT NULL,
    name      text NOT NULL
);

-- The keys of the clients of limits with keyVisibility: Plain.
CREATE TABLE sluice.clients (
    counter    uuid PRIMARY KEY,
    key        text[] NOT NULL,
    written_at timestamptz NOT NULL DEFAULT now()
);

-- One row of a usage record. The first five columns identify it.
CREATE TABLE sluice.records (
    counter      uuid NOT NULL,
    slice_end    bigint NOT NULL,      -- 0 for a reset or checkpoint
    since        bigint NOT NULL,
    writer       bigint NOT NULL,      -- for a reset or checkpoint, a hash of data
    hold         bigint NOT NULL,      -- number of a receipt's hold; otherwise 0
    limit_id     bigint NOT NULL,
    expires_at   timestamptz NOT NULL, -- the row affects no level after this time

    -- A reset or checkpoint replaces the rows of its counter with covers_from <= since < its own since. NULL for other rows.
    covers_from  bigint,

    -- The period in which the view counts a cell or receipt. NULL for rows that the view omits.
    period_start timestamptz,
    period_end   timestamptz,

    tokens       bigint NOT NULL,      -- of a cell: charged less refunded, without open holds; of a receipt: the cost
    version      bigint NOT NULL,      -- of a cell: the highest number of a hold that it may have issued; of a receipt: 1 if settled, 0 if renewed
    tx           xid8,                 -- of the last change, if other pools read the row
    open_holds   jsonb,                -- of a cell: {"NUMBER": tokens that stay charged if the hold is never settled}
    spaces       bigint[] NOT NULL,    -- that have the row; the view counts it for the first one
    global       boolean NOT NULL,     -- the first space is that of the Global limits
    rank         bytea NOT NULL,       -- of two versions of a row, the higher rank wins
    data         bytea NOT NULL,       -- the row in the format of enforcers
    PRIMARY KEY (counter, slice_end, since, writer, hold)
) WITH (fillfactor = 80, autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX ON sluice.records (tx) WHERE tx IS NOT NULL;
