-- Version 1 of the schema. Times in bigint are nanoseconds since 1970.

-- A space has the usage records of one pool under one hash seed. Each seed also has a space for the limits
-- with scope Global, which has no row here.
CREATE TABLE sluice.spaces (
    id         bigint PRIMARY KEY,   -- hash of pool and seed
    pool       text NOT NULL,
    seed       bytea NOT NULL,
    born       bigint NOT NULL,      -- decides between two seeds
    global_limits bigint[] NOT NULL DEFAULT '{}', -- whose rows the pool takes from the space of the Global limits
    created_at timestamptz NOT NULL DEFAULT now(),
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

-- The usage of records that the cleanup has deleted. A total is final: rows of its counter, period and day that
-- arrive later do not count, because they may be copies.
CREATE TABLE sluice.totals (
    counter      uuid NOT NULL,
    period_end   timestamptz NOT NULL,
    period_start timestamptz NOT NULL,
    space        bigint NOT NULL,
    limit_id     bigint NOT NULL,
    day          integer NOT NULL, -- in which the slices end, in days since 1970
    global       boolean NOT NULL,
    tokens       numeric NOT NULL,
    PRIMARY KEY (counter, period_end, day, period_start, space)
) WITH (autovacuum_analyze_scale_factor = 0.01);

CREATE INDEX ON sluice.totals (space);

-- For the filters of sluice.usage.
CREATE INDEX ON sluice.records ((encode(uuid_send(counter), 'hex') COLLATE "C")) WHERE period_start IS NOT NULL;
CREATE INDEX ON sluice.totals ((encode(uuid_send(counter), 'hex') COLLATE "C"));
CREATE INDEX ON sluice.records (period_start, limit_id) WHERE period_start IS NOT NULL;
CREATE INDEX ON sluice.totals (period_start, limit_id);
CREATE INDEX ON sluice.clients USING hash (key); -- a B-tree would reject long keys

-- A partial index gives the planner no statistics. PostgreSQL 13 has none for expressions.
DO $$ BEGIN
    IF current_setting('server_version_num')::integer >= 140000 THEN
        EXECUTE 'CREATE STATISTICS sluice.records_client ON (encode(uuid_send(counter), ''hex'') COLLATE "C") FROM sluice.records';
    END IF;
END $$;

-- What each cell and receipt adds to the usage, unless it has a total. Compare rows.weigh of package record.
CREATE VIEW sluice.unsummed AS
SELECT r.ctid AS row_id, r.counter, r.period_end, r.period_start, r.spaces[1] AS space, r.limit_id, d.day, r.global,
       CASE
           WHEN r.hold = 0 AND r.open_holds IS NULL THEN r.tokens
           WHEN r.hold = 0 THEN r.tokens + (SELECT coalesce(sum(value::bigint), 0) FROM jsonb_each_text(r.open_holds))
           WHEN r.version = 0 THEN 0
           ELSE coalesce((
               SELECT CASE
                          WHEN r.hold > c.version THEN r.tokens
                          ELSE coalesce(r.tokens - (c.open_holds ->> r.hold::text)::bigint, 0)
                      END
               FROM sluice.records c
               WHERE (c.counter, c.slice_end, c.since, c.writer, c.hold) = (r.counter, r.slice_end, r.since, r.writer, 0)
           ), r.tokens)
       END AS tokens,
       r.since, r.spaces, r.expires_at
FROM sluice.records r, LATERAL (SELECT ((r.slice_end - 1) / 86400000000000)::integer AS day) d
WHERE r.period_start IS NOT NULL AND NOT EXISTS (
    -- This form allows only a lookup by primary key. The statistics lack new periods, so a join may be quadratic.
    SELECT FROM sluice.totals t
    WHERE (t.counter, t.period_end, t.day) = (r.counter, r.period_end, d.day) AND t.period_start IS NOT DISTINCT FROM r.period_start
    OFFSET 0);

-- The only relation for users, see docs/usage.md. Each half has its own joins, so that a filter reaches the indexes.
CREATE VIEW sluice.usage AS
SELECT pool, namespace, policy, limit_name, client, key, period_start, period_end, sum(tokens) AS tokens
FROM (
    SELECT s.pool, l.namespace, l.policy, l.name AS limit_name, encode(uuid_send(u.counter), 'hex') COLLATE "C" AS client,
           c.key, u.period_start, u.period_end, u.tokens
    FROM sluice.unsummed u
    LEFT JOIN sluice.spaces s ON s.id = u.space AND NOT u.global
    LEFT JOIN sluice.limits l ON l.id = u.limit_id
    LEFT JOIN sluice.clients c ON c.counter = u.counter
    UNION ALL
    SELECT s.pool, l.namespace, l.policy, l.name, encode(uuid_send(u.counter), 'hex') COLLATE "C",
           c.key, u.period_start, u.period_end, u.tokens
    FROM sluice.totals u
    LEFT JOIN sluice.spaces s ON s.id = u.space AND NOT u.global
    LEFT JOIN sluice.limits l ON l.id = u.limit_id
    LEFT JOIN sluice.clients c ON c.counter = u.counter
) parts
GROUP BY client, period_start, period_end, pool, namespace, policy, limit_name, key
HAVING sum(tokens) <> 0;

-- The rest of this file is the cleanup, see Maintain. It visits all counters in rounds, one range in each step.
-- It skips each row that another transaction has locked, so it cannot be part of a deadlock.

-- The progress of the cleanup. The table has one row.
CREATE TABLE sluice.cleanup (
    single      boolean PRIMARY KEY DEFAULT true CHECK (single),
    due_at      timestamptz NOT NULL DEFAULT '-infinity', -- of the next step
    counter     uuid,                                     -- where it begins; NULL for a new round
    began_at    timestamptz,                              -- of this round
    spaces_seen bigint[] NOT NULL DEFAULT '{}'            -- in the records of this round
);

INSERT INTO sluice.cleanup DEFAULT VALUES;

CREATE INDEX ON sluice.records (counter) WHERE covers_from = 0; -- the resets, so that covering need not read all checkpoints

-- The resets and checkpoints that replace a row in all its spaces. A reset has covers_from 0. It voids each checkpoint
-- that contains earlier rows, so such a checkpoint replaces nothing.
CREATE FUNCTION sluice.covering(counter uuid, since bigint, spaces bigint[]) RETURNS SETOF sluice.records
LANGUAGE sql STABLE AS $$
    SELECT * FROM sluice.records c
    WHERE c.counter = $1 AND c.slice_end = 0 AND c.covers_from <= $2 AND $2 < c.since AND c.spaces @> $3
      AND (c.covers_from = 0 OR NOT EXISTS (
          SELECT FROM sluice.records z
          WHERE z.counter = $1 AND z.covers_from = 0 AND z.since > c.covers_from AND z.spaces && c.spaces))
$$;

-- Replaces the rows of a counter, period and day by totals, if neither the rows nor any level can change.
CREATE FUNCTION sluice.sum_records(lo uuid, hi uuid, at timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    -- A hold can be settled for 24 hours, and enforcers keep its cell for 25.
    ended_before timestamptz := least(at, (
        SELECT to_timestamp(min(written_until) / 1000000000)
        FROM (SELECT max(pool_written_until) AS written_until FROM sluice.enforcers GROUP BY pool
              HAVING NOT bool_and(stopped) AND max(seen_at) > at - interval '168 hours') pools
    )) - interval '26 hours';
    days_ended integer := ceil(extract(epoch FROM ended_before) / 86400) - 1;
BEGIN
    WITH finished AS MATERIALIZED (
        SELECT array_agg(row_id ORDER BY row_id) AS row_ids
        FROM sluice.unsummed u
        WHERE counter BETWEEN lo AND hi AND (period_end < ended_before OR day < days_ended)
        GROUP BY counter, period_end, period_start, day
        HAVING bool_and(expires_at <= at OR EXISTS (SELECT FROM sluice.covering(u.counter, u.since, u.spaces)))
    ), locked AS MATERIALIZED (
        -- A row that has changed since this statement began has another ctid. Its day waits for the next round.
        SELECT unnest(row_ids) AS row_id FROM finished
        WHERE row_ids = ARRAY(
            SELECT ctid FROM (SELECT ctid FROM sluice.records WHERE ctid = ANY (row_ids) FOR UPDATE SKIP LOCKED) l ORDER BY ctid)
    ), deleted AS (
        DELETE FROM sluice.records WHERE ctid = ANY (ARRAY(SELECT row_id FROM locked))
    )
    INSERT INTO sluice.totals (counter, period_end, period_start, day, space, limit_id, global, tokens)
    SELECT counter, period_end, period_start, day, space, min(limit_id), bool_or(global), sum(tokens)
    FROM sluice.unsummed WHERE row_id = ANY (ARRAY(SELECT row_id FROM locked))
    GROUP BY counter, period_end, period_start, day, space;
END $$;

-- Deletes the rows that affect neither a level nor the usage.
CREATE FUNCTION sluice.delete_records(lo uuid, hi uuid, at timestamptz) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM sluice.records WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.records r
        WHERE counter BETWEEN lo AND hi AND CASE
            -- A reset or checkpoint that a later one replaces, that a reset voids, or that has expired and hides no row.
            WHEN slice_end = 0 THEN
                EXISTS (SELECT FROM sluice.covering(r.counter, r.since, r.spaces) c WHERE c.covers_from <= r.covers_from)
                OR covers_from > 0 AND EXISTS (SELECT FROM sluice.covering(r.counter, r.covers_from, r.spaces) c WHERE c.covers_from = 0)
                OR expires_at <= at AND NOT EXISTS (
                    SELECT FROM sluice.records o
                    WHERE o.counter = r.counter AND r.covers_from <= o.since AND o.since < r.since AND o.spaces && r.spaces)
            -- A receipt that its cell has absorbed.
            WHEN hold > 0 AND EXISTS (
                SELECT FROM sluice.records c
                WHERE (c.counter, c.slice_end, c.since, c.writer, c.hold) = (r.counter, r.slice_end, r.since, r.writer, 0)
                  AND r.hold <= c.version AND c.open_holds -> r.hold::text IS NULL AND c.spaces @> r.spaces) THEN true
            WHEN period_start IS NULL THEN expires_at <= at
            -- A row that has arrived after its total, so its slice is old.
            WHEN slice_end < (SELECT extract(epoch FROM at - interval '26 hours')::bigint * 1000000000) THEN
                (expires_at <= at OR EXISTS (SELECT FROM sluice.covering(r.counter, r.since, r.spaces)))
                AND NOT EXISTS (SELECT FROM sluice.unsummed u WHERE u.row_id = r.ctid)
        END
        FOR UPDATE OF r SKIP LOCKED));
END $$;

-- The first counters of a range that have totals, with the end of their oldest period. It skips their other totals.
CREATE FUNCTION sluice.oldest_totals(lo uuid, hi uuid, max_counters integer) RETURNS TABLE (counter uuid, period_end timestamptz)
LANGUAGE sql STABLE AS $$
    WITH RECURSIVE oldest AS (
        (SELECT t.counter, t.period_end FROM sluice.totals t WHERE t.counter BETWEEN lo AND hi ORDER BY 1, 2 LIMIT 1)
        UNION ALL
        SELECT n.* FROM oldest o, LATERAL (
            SELECT t.counter, t.period_end FROM sluice.totals t WHERE t.counter > o.counter AND t.counter <= hi ORDER BY 1, 2 LIMIT 1) n
    )
    SELECT * FROM oldest LIMIT max_counters
$$;

-- Deletes the totals after the retention, and then the keys of their clients. A period of a counter goes as a whole,
-- or the view would show a part of its usage. A step takes at most a week of periods from each counter.
CREATE FUNCTION sluice.delete_totals(lo uuid, hi uuid, at timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    ended_before timestamptz := at - (SELECT max(retention) FROM sluice.enforcers WHERE seen_at > at - interval '168 hours');
BEGIN
    DELETE FROM sluice.totals t USING sluice.oldest_totals(lo, hi, NULL) o
    WHERE o.period_end < ended_before
      AND t.counter = o.counter AND t.period_end < least(ended_before, o.period_end + interval '168 hours')
      AND NOT EXISTS (
          SELECT FROM sluice.records r WHERE r.counter = t.counter AND r.period_end = t.period_end OFFSET 0);

    -- A key may come before the first record, and an enforcer waits for up to two hours before it writes a key again.
    DELETE FROM sluice.clients WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.clients c
        WHERE counter BETWEEN lo AND hi AND written_at < at - interval '24 hours'
          AND NOT EXISTS (SELECT FROM sluice.records r WHERE r.counter = c.counter)
          AND NOT EXISTS (SELECT FROM sluice.totals t WHERE t.counter = c.counter)
        FOR UPDATE SKIP LOCKED));
END $$;

-- Ends a round. The last heartbeat of a pool stays for a week, so that its retention applies during a pause.
CREATE FUNCTION sluice.delete_pools(round sluice.cleanup, at timestamptz) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM sluice.enforcers WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.enforcers e
        WHERE seen_at <= at - interval '168 hours' OR seen_at < at - interval '1 hour'
          AND EXISTS (SELECT FROM sluice.enforcers o WHERE o.pool = e.pool AND o.seen_at > e.seen_at)
        FOR UPDATE SKIP LOCKED));

    -- The round may have missed records that were written after it began.
    DELETE FROM sluice.spaces WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.spaces s
        WHERE id <> ALL (round.spaces_seen) AND greatest(written_at, expires_at) < round.began_at - interval '24 hours'
          AND NOT EXISTS (SELECT FROM sluice.enforcers e WHERE e.space = s.id)
          AND NOT EXISTS (SELECT FROM sluice.totals t WHERE t.space = s.id)
        FOR UPDATE SKIP LOCKED));
END $$;

-- The last counter of a step: width/65536 of all hashes further, or less if that range has too many rows.
CREATE FUNCTION sluice.step_end(lo uuid, width integer, max_rows integer) RETURNS uuid LANGUAGE plpgsql AS $$
DECLARE
    prefix integer := ('x' || left(lo::text, 4))::bit(16)::integer + width;
    hi uuid := CASE WHEN prefix > 65535 THEN repeat('f', 32) ELSE rpad(lpad(to_hex(prefix), 4, '0'), 32, '0') END;
BEGIN
    hi := least(hi, (SELECT counter FROM sluice.records WHERE counter > lo AND counter < hi ORDER BY 1 OFFSET max_rows LIMIT 1));
    -- A counter may cost a month of totals.
    hi := least(hi, (SELECT counter FROM sluice.oldest_totals(lo, hi, max_rows / 10 + 2) ORDER BY 1 OFFSET max_rows / 10 + 1));
    RETURN least(hi, (SELECT counter FROM sluice.clients WHERE counter > lo AND counter < hi ORDER BY 1 OFFSET max_rows LIMIT 1));
END $$;

-- Takes one step if it is due. The settings keep each statement within its range, whatever the statistics say.
CREATE FUNCTION sluice.clean_up(at timestamptz, every interval, width integer, max_rows integer) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET enable_bitmapscan = off
SET plan_cache_mode = force_custom_plan SET jit = off AS $$
DECLARE
    round sluice.cleanup;
    lo uuid;
    hi uuid;
BEGIN
    IF NOT pg_try_advisory_xact_lock(x'736c2d636c65616e'::bigint) THEN -- "sl-clean"
        RETURN;
    END IF;
    at := least(at, clock_timestamp()); -- one wrong clock must not delete the usage
    SELECT * INTO STRICT round FROM sluice.cleanup;
    IF at < round.due_at AND round.due_at < clock_timestamp() + 2 * every THEN -- unless the clock was set back
        RETURN;
    END IF;
    IF round.counter IS NULL THEN
        round.began_at := at;
        round.spaces_seen := '{}';
    END IF;
    lo := coalesce(round.counter, repeat('0', 32)::uuid);
    hi := sluice.step_end(lo, width, max_rows);

    PERFORM sluice.sum_records(lo, hi, at);
    PERFORM sluice.delete_records(lo, hi, at);
    PERFORM sluice.delete_totals(lo, hi, at);
    round.spaces_seen := ARRAY(
        SELECT unnest(round.spaces_seen)
        UNION SELECT unnest(spaces) FROM (SELECT DISTINCT spaces FROM sluice.records WHERE counter BETWEEN lo AND hi) r);
    IF hi = repeat('f', 32)::uuid THEN
        PERFORM sluice.delete_pools(round, at);
        hi := NULL;
    END IF;

    -- A late step makes the next one due earlier, so callers with the same interval skip none.
    UPDATE sluice.cleanup SET due_at = greatest(least(due_at, at), at - every / 2) + every,
        counter = hi, began_at = round.began_at, spaces_seen = round.spaces_seen;
END $$;
