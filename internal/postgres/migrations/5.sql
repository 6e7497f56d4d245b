-- Version 5 of the schema: periods that do not overlap, checks of a table's new rows, and views whose plans show a role nothing
-- of other namespaces. Enforcers of versions 2 to 4 keep working, and those of this version also work without it.

-- A long query of a user can hold the locks that come first, so the migration gives up before it has blocked any enforcer.
ALTER TABLE sluice.totals ADD since bigint; -- the earliest of its records; NULL before this version
ALTER TABLE sluice.table_heads ADD ended_within_line boolean; -- the last file had no final line end; NULL without a file

-- PERIODS
--
-- Records and totals have the period of the rule under which their tokens were used. After a new billing day or plan, such
-- periods of one client overlap. They are then replaced by moved periods, which do not. A day of usage belongs to the moved period
-- in which it began, or if there is none, to its own period.

CREATE TABLE sluice.moved_periods (
    counter      uuid NOT NULL,
    space        bigint NOT NULL,
    period_start timestamptz NOT NULL, -- never changes
    period_end   timestamptz NOT NULL,
    limit_id     bigint NOT NULL,
    global       boolean NOT NULL,
    last_since   bigint NOT NULL,      -- when its latest cell began
    PRIMARY KEY (counter, space, period_start)
);

-- The clients whose moved periods are out of date. Whoever locks a row may change them.
CREATE TABLE sluice.overlapping_clients (
    counter uuid NOT NULL,
    space   bigint NOT NULL,
    after   timestamptz NOT NULL, -- periods that ended by then are not affected
    PRIMARY KEY (counter, space)
);

-- The progress of the search for overlaps that earlier versions have stored. The row is deleted at its end.
CREATE TABLE sluice.overlap_search (counter uuid NOT NULL);

ALTER TABLE sluice.overlap_search REPLICA IDENTITY FULL; -- release 0.5 lacks this line, see version 6

INSERT INTO sluice.overlap_search VALUES (repeat('0', 32)::uuid);

-- Each record and total with its own period. A total of an earlier version begins with its day.
CREATE VIEW sluice.own_periods AS
SELECT counter, spaces[1] AS space, limit_id, global, period_start, period_end, since FROM sluice.records WHERE period_start IS NOT NULL
UNION ALL
SELECT counter, space, limit_id, global, period_start, period_end,
       coalesce(since, greatest(day::bigint * 86400, extract(epoch FROM period_start)::bigint) * 1000000000)
FROM sluice.totals;

-- The next two views add when a day of usage began. All records that become one total have the same time, so the cleanup moves
-- no tokens. The views call no function of this schema, because a role may lack the right to execute it.

CREATE VIEW sluice.timed_records AS
SELECT counter, space, limit_id, global, period_start, period_end, tokens,
       least(period_end - interval '1 microsecond', greatest(period_start, timestamptz 'epoch' + interval '1 microsecond' * (
           SELECT min(r.since) / 1000 FROM sluice.records r
           WHERE r.counter = u.counter AND (r.spaces[1], r.period_start, r.period_end, (r.slice_end - 1) / 86400000000000)
               IS NOT DISTINCT FROM (u.space, u.period_start, u.period_end, u.day)))) AS used_at
FROM sluice.unsummed u;

CREATE VIEW sluice.timed_totals AS
SELECT ctid AS row_id, counter, space, limit_id, global, period_start, period_end, tokens,
       least(period_end - interval '1 microsecond', greatest(period_start,
           timestamptz 'epoch' + interval '1 microsecond' * coalesce(since / 1000, day::bigint * 86400000000))) AS used_at
FROM sluice.totals;

-- Returns the time of a cell, within its period.
CREATE FUNCTION sluice.time_in(period_start timestamptz, period_end timestamptz, since bigint) RETURNS timestamptz LANGUAGE sql STABLE AS $$
    SELECT least($2 - interval '1 microsecond', greatest($1, timestamptz 'epoch' + interval '1 microsecond' * ($3 / 1000)))
$$;

-- Changes the moved periods of a client for one use. Compare startday.go of package record. Calling it again changes nothing.
CREATE FUNCTION sluice.move_period(use sluice.own_periods) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    used_at timestamptz := sluice.time_in(use.period_start, use.period_end, use.since);
    last sluice.moved_periods; -- that began by then
    ends timestamptz;
BEGIN
    SELECT * INTO last FROM sluice.moved_periods m
    WHERE (m.counter, m.space) = (use.counter, use.space) AND m.period_start <= used_at ORDER BY m.period_start DESC LIMIT 1;
    IF used_at < last.period_end AND use.since <= last.last_since THEN
        RETURN;
    END IF;
    SELECT least(use.period_end, min(m.period_start)) INTO ends FROM sluice.moved_periods m
    WHERE (m.counter, m.space) = (use.counter, use.space) AND m.period_start > used_at;

    IF used_at < last.period_end THEN
        IF use.period_start <= sluice.time_in(last.period_start, last.period_end, last.last_since) THEN
            -- The new period contains the client's last use, so the usage goes on until that period ends.
            UPDATE sluice.moved_periods m SET period_end = ends, last_since = use.since
            WHERE (m.counter, m.space, m.period_start) = (last.counter, last.space, last.period_start);
            RETURN;
        END IF;
        UPDATE sluice.moved_periods m SET period_end = use.period_start
        WHERE (m.counter, m.space, m.period_start) = (last.counter, last.space, last.period_start) RETURNING * INTO last;
    END IF;
    INSERT INTO sluice.moved_periods
    VALUES (use.counter, use.space, greatest(use.period_start, last.period_end), ends, use.limit_id, use.global, use.since);
END $$;

-- Updates the moved periods of some clients in sluice.overlapping_clients. Those that it does not reach in time stay there.
CREATE FUNCTION sluice.move_periods(counters uuid[], deadline timestamptz) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    client sluice.overlapping_clients;
    use sluice.own_periods;
BEGIN
    FOR client IN SELECT * FROM sluice.overlapping_clients WHERE counter = ANY (counters) FOR UPDATE SKIP LOCKED LOOP
        FOR use IN
            WITH uses AS MATERIALIZED (
                SELECT * FROM sluice.own_periods WHERE (counter, space) = (client.counter, client.space) AND period_end > client.after
            ), periods AS (
                SELECT period_start, period_end,
                       period_start < max(period_end) OVER (w ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING)
                           OR period_end > lead(period_start) OVER w AS overlaps_another
                FROM (SELECT DISTINCT period_start, period_end FROM uses) d
                WINDOW w AS (ORDER BY period_start, period_end)
            )
            SELECT * FROM uses WHERE (period_start, period_end) IN (SELECT period_start, period_end FROM periods WHERE overlaps_another)
            ORDER BY since, period_end
        LOOP
            PERFORM sluice.move_period(use);
        END LOOP;
        DELETE FROM sluice.overlapping_clients WHERE (counter, space) = (client.counter, client.space);
        EXIT WHEN clock_timestamp() > deadline;
    END LOOP;
END $$;

-- Adds the clients to sluice.overlapping_clients for which some new periods overlap another one, and returns their counters. All callers
-- lock these rows last and in one order, so they cannot deadlock.
CREATE FUNCTION sluice.note_overlaps(counters uuid[], spaces bigint[], starts timestamptz[], ends timestamptz[]) RETURNS uuid[] LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    noted uuid[];
BEGIN
    WITH added AS (
        INSERT INTO sluice.overlapping_clients AS old
        SELECT counter, space, min(period_start)
        FROM (SELECT DISTINCT * FROM unnest(counters, spaces, starts, ends) n (counter, space, period_start, period_end)) n
        WHERE EXISTS (
            -- This form allows only a lookup by primary key, whatever the statistics say.
            SELECT FROM sluice.own_periods o
            WHERE o.counter = n.counter AND o.period_end > n.period_start AND (
                o.period_start < n.period_end AND o.space = n.space AND (o.period_start, o.period_end) <> (n.period_start, n.period_end)) IS TRUE
            OFFSET 0)
        GROUP BY counter, space ORDER BY counter, space
        ON CONFLICT (counter, space) DO UPDATE SET after = least(old.after, excluded.after)
        RETURNING counter)
    SELECT array_agg(counter) INTO noted FROM added;
    RETURN noted;
END $$;

-- A write moves the periods in its own transaction, so no query sees them overlap. If thousands of clients change at
-- once, it leaves the rest to the cleanup.
CREATE FUNCTION sluice.after_records() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    counters uuid[];
BEGIN
    SELECT sluice.note_overlaps(array_agg(counter), array_agg(spaces[1]), array_agg(period_start), array_agg(period_end)) INTO counters
    FROM added WHERE period_start IS NOT NULL HAVING count(*) > 0;
    IF counters IS NOT NULL THEN
        PERFORM sluice.move_periods(counters, clock_timestamp() + interval '200 milliseconds');
    END IF;
    RETURN NULL;
END $$;

-- Two writes at the same time do not see each other's periods. So the totals are checked too.
CREATE FUNCTION sluice.after_totals() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM sluice.note_overlaps(array_agg(counter), array_agg(space), array_agg(period_start), array_agg(period_end))
    FROM added HAVING count(*) > 0;
    RETURN NULL;
END $$;

-- The part of each step of the cleanup that this version adds. It works for about a second.
CREATE FUNCTION sluice.separate_periods() RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_custom_plan SET jit = off AS $$
DECLARE
    began CONSTANT timestamptz := clock_timestamp();
    lo uuid;
    hi uuid;
BEGIN
    SELECT counter INTO lo FROM sluice.overlap_search FOR UPDATE SKIP LOCKED;
    WHILE lo IS NOT NULL AND clock_timestamp() < began + interval '500 milliseconds' LOOP
        hi := sluice.step_end(lo, 65536, 5000);
        INSERT INTO sluice.overlapping_clients AS old
        SELECT DISTINCT counter, space, timestamptz '-infinity' FROM (
            SELECT counter, space, period_start < lag(period_end) OVER (PARTITION BY counter, space ORDER BY period_start, period_end) AS overlaps_another
            FROM (SELECT DISTINCT counter, space, period_start, period_end FROM sluice.own_periods WHERE counter BETWEEN lo AND hi) d) p
        WHERE overlaps_another ORDER BY counter, space
        ON CONFLICT (counter, space) DO UPDATE SET after = excluded.after;
        lo := nullif(hi, repeat('f', 32)::uuid);
        DELETE FROM sluice.overlap_search WHERE lo IS NULL;
        UPDATE sluice.overlap_search SET counter = lo;
    END LOOP;
    PERFORM sluice.move_periods(ARRAY(SELECT counter FROM sluice.overlapping_clients LIMIT 5000), began + interval '1 second');
END $$;

-- As in version 1, but a total keeps when its records began.
CREATE OR REPLACE FUNCTION sluice.sum_records(lo uuid, hi uuid, at timestamptz) RETURNS void LANGUAGE plpgsql AS $$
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
    INSERT INTO sluice.totals (counter, period_end, period_start, day, space, limit_id, global, tokens, since)
    SELECT counter, period_end, period_start, day, space, min(limit_id), bool_or(global), sum(tokens), min(since)
    FROM sluice.unsummed WHERE row_id = ANY (ARRAY(SELECT row_id FROM locked))
    GROUP BY counter, period_end, period_start, day, space;
END $$;

-- As in version 1, but a moved period goes as a whole too.
CREATE OR REPLACE FUNCTION sluice.delete_totals(lo uuid, hi uuid, at timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    ended_before timestamptz := at - (SELECT max(retention) FROM sluice.enforcers WHERE seen_at > at - interval '168 hours');
BEGIN
    WITH ended AS (
        DELETE FROM sluice.moved_periods WHERE ctid = ANY (ARRAY(
            SELECT ctid FROM sluice.moved_periods m
            WHERE counter BETWEEN lo AND hi AND period_end < ended_before AND NOT EXISTS (
                SELECT FROM sluice.timed_records r
                WHERE (r.counter, r.space) = (m.counter, m.space) AND tstzrange(m.period_start, m.period_end) @> r.used_at OFFSET 0)
            FOR UPDATE SKIP LOCKED))
        RETURNING counter, space, period_start, period_end)
    DELETE FROM sluice.totals WHERE ctid = ANY (ARRAY(
        SELECT t.row_id FROM ended m JOIN sluice.timed_totals t USING (counter, space)
        WHERE tstzrange(m.period_start, m.period_end) @> t.used_at));

    DELETE FROM sluice.totals t USING sluice.oldest_totals(lo, hi, NULL) o
    WHERE o.period_end < ended_before
      AND t.counter = o.counter AND t.period_end < least(ended_before, o.period_end + interval '168 hours')
      AND NOT EXISTS (
          SELECT FROM sluice.records r WHERE r.counter = t.counter AND r.period_end = t.period_end OFFSET 0)
      AND NOT EXISTS (
          SELECT FROM sluice.moved_periods m, sluice.timed_totals u
          WHERE (m.counter, m.space) = (t.counter, t.space) AND u.row_id = t.ctid AND tstzrange(m.period_start, m.period_end) @> u.used_at OFFSET 0);

    -- A key may come before the first record, and an enforcer waits for up to two hours before it writes a key again.
    DELETE FROM sluice.clients WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.clients c
        WHERE counter BETWEEN lo AND hi AND written_at < at - interval '24 hours'
          AND NOT EXISTS (SELECT FROM sluice.records r WHERE r.counter = c.counter)
          AND NOT EXISTS (SELECT FROM sluice.totals t WHERE t.counter = c.counter)
        FOR UPDATE SKIP LOCKED));
END $$;

-- As in version 1, but with another lock.
CREATE OR REPLACE FUNCTION sluice.clean_up(at timestamptz, every interval, width integer, max_rows integer) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET enable_bitmapscan = off
SET plan_cache_mode = force_custom_plan SET jit = off AS $$
DECLARE
    round sluice.cleanup;
    lo uuid;
    hi uuid;
BEGIN
    SELECT * INTO round FROM sluice.cleanup FOR UPDATE SKIP LOCKED; -- any role could hold an advisory lock
    IF NOT FOUND THEN
        RETURN;
    END IF;
    at := least(at, clock_timestamp()); -- one wrong clock must not delete the usage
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

-- THE VIEWS OF USAGE

-- The tokens of all periods, in several rows for each. Each part has its own joins, so that a filter reaches the indexes.
CREATE VIEW sluice.usage_parts AS
SELECT s.pool, l.namespace, l.policy, l.name AS limit_name, encode(uuid_send(u.counter), 'hex') COLLATE "C" AS client,
       c.key, u.period_start, u.period_end, u.tokens
FROM sluice.timed_records u
LEFT JOIN sluice.spaces s ON s.id = u.space AND NOT u.global
LEFT JOIN sluice.limits l ON l.id = u.limit_id
LEFT JOIN sluice.clients c ON c.counter = u.counter
WHERE NOT EXISTS (SELECT FROM sluice.moved_periods LIMIT 1) OR NOT EXISTS (
    SELECT FROM sluice.moved_periods m
    WHERE (m.counter, m.space) = (u.counter, u.space) AND tstzrange(m.period_start, m.period_end) @> u.used_at OFFSET 0)
UNION ALL
SELECT s.pool, l.namespace, l.policy, l.name, encode(uuid_send(u.counter), 'hex') COLLATE "C",
       c.key, u.period_start, u.period_end, u.tokens
FROM sluice.timed_totals u
LEFT JOIN sluice.spaces s ON s.id = u.space AND NOT u.global
LEFT JOIN sluice.limits l ON l.id = u.limit_id
LEFT JOIN sluice.clients c ON c.counter = u.counter
WHERE NOT EXISTS (SELECT FROM sluice.moved_periods LIMIT 1) OR NOT EXISTS (
    SELECT FROM sluice.moved_periods m
    WHERE (m.counter, m.space) = (u.counter, u.space) AND tstzrange(m.period_start, m.period_end) @> u.used_at OFFSET 0)
UNION ALL
SELECT s.pool, l.namespace, l.policy, l.name, encode(uuid_send(m.counter), 'hex') COLLATE "C",
       c.key, m.period_start, m.period_end, (
           SELECT coalesce(sum(tokens), 0) FROM (
               SELECT tokens, used_at FROM sluice.timed_records u WHERE (u.counter, u.space) = (m.counter, m.space)
               UNION ALL
               SELECT tokens, used_at FROM sluice.timed_totals u WHERE (u.counter, u.space) = (m.counter, m.space) AND u.period_end > m.period_start) u
           WHERE tstzrange(m.period_start, m.period_end) @> u.used_at)
FROM sluice.moved_periods m
LEFT JOIN sluice.spaces s ON s.id = m.space AND NOT m.global
LEFT JOIN sluice.limits l ON l.id = m.limit_id
LEFT JOIN sluice.clients c ON c.counter = m.counter;

CREATE OR REPLACE VIEW sluice.usage AS
SELECT pool, namespace, policy, limit_name, client, key, period_start, period_end, sum(tokens) AS tokens
FROM sluice.usage_parts
GROUP BY client, period_start, period_end, pool, namespace, policy, limit_name, key
HAVING sum(tokens) <> 0;

-- The crossings, with the moved period of each if it has one.
CREATE VIEW sluice.moved_crossings AS
SELECT x.*, m.period_start AS moved_start, m.period_end AS moved_end
FROM sluice.crossing_rows x LEFT JOIN LATERAL (
    SELECT m.period_start, m.period_end
    FROM sluice.moved_periods m LEFT JOIN sluice.spaces s ON s.id = m.space AND NOT m.global
    WHERE m.counter = x.counter AND coalesce(s.pool, '') = x.pool AND tstzrange(m.period_start, m.period_end) @> x.crossed_at LIMIT 1) m ON true;

-- THE VIEWS FOR BOUND ROLES
--
-- Even a security barrier lets the comparisons of a query reach the tables, where its plan counts and estimates the rows of all
-- namespaces that match. OFFSET 0 keeps them out, so they see only the role's own rows.

CREATE VIEW sluice.own_usage_parts WITH (security_barrier) AS
SELECT pool, namespace, policy, limit_name, client, period_start, period_end, tokens FROM sluice.usage_parts
WHERE (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[])
OFFSET 0;

CREATE OR REPLACE VIEW sluice.namespace_usage WITH (security_barrier) AS
SELECT pool, namespace, policy, limit_name, client, (SELECT c.key FROM sluice.clients c WHERE c.counter = u.client::uuid) AS key,
       period_start, period_end, sum(tokens) AS tokens
FROM sluice.own_usage_parts u
GROUP BY client, period_start, period_end, pool, namespace, policy, limit_name
HAVING sum(tokens) <> 0;

CREATE VIEW sluice.own_limits WITH (security_barrier) AS
SELECT * FROM sluice.limits
WHERE (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[])
OFFSET 0;

-- The view waits for the client's key as in version 3. A new billing day makes enforcers write a crossing again, with another
-- period of its own. Only the first one of a moved period counts.
CREATE OR REPLACE VIEW sluice.crossings WITH (security_barrier) AS
SELECT nullif(x.pool, '') AS pool, l.namespace, l.policy, l.name AS limit_name, encode(uuid_send(x.counter), 'hex') COLLATE "C" AS client,
       c.key, coalesce(x.moved_start, x.period_start) AS period_start, coalesce(x.moved_end, x.period_end) AS period_end,
       x.quota, x.percent, x.tokens, x.crossed_at
FROM sluice.moved_crossings x
JOIN sluice.own_limits l ON l.id = x.limit_id
LEFT JOIN sluice.clients c ON c.counter = x.counter
WHERE (c.key IS NOT NULL OR x.key_due IS NULL OR x.key_due <= now())
  AND (x.moved_start IS NULL AND NOT EXISTS (SELECT FROM sluice.overlapping_clients LIMIT 1) OR NOT EXISTS (
      SELECT FROM sluice.crossing_rows earlier
      WHERE (earlier.counter, earlier.pool, earlier.quota, earlier.percent) = (x.counter, x.pool, x.quota, x.percent)
        AND (earlier.crossed_at, earlier.period_start) < (x.crossed_at, x.period_start)
        AND (earlier.crossed_at >= x.moved_start
            OR earlier.period_end > x.crossed_at AND EXISTS (SELECT FROM sluice.overlapping_clients o WHERE o.counter = x.counter))
      OFFSET 0))
OFFSET 0;

CREATE OR REPLACE VIEW sluice.denials WITH (security_barrier) AS
SELECT pool, namespace, policy, limit_name, hashes, key, reason, shadow, rate, denied, first_at, last_at, retry_at,
       CASE WHEN namespace IS NOT NULL THEN request_id END AS request_id, CASE WHEN namespace IS NOT NULL THEN trace_id END AS trace_id, enforcer
FROM sluice.denial_rows
WHERE namespace IS NULL OR (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[])
OFFSET 0;

CREATE VIEW sluice.own_heads WITH (security_barrier) AS
SELECT id, namespace, name, written_at FROM sluice.table_heads
WHERE (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[])
OFFSET 0;

CREATE VIEW sluice.own_wanted_tables WITH (security_barrier) AS
SELECT * FROM sluice.wanted_tables
WHERE (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[])
OFFSET 0;

CREATE OR REPLACE VIEW sluice.tables WITH (security_barrier) AS
SELECT namespace, name AS table_name,
       CASE WHEN h.id IS NOT NULL THEN (SELECT count(*) FROM sluice.table_rows r WHERE r.table_id = h.id AND r.fields IS NOT NULL) END AS row_count,
       h.written_at, w.wanted_at
FROM sluice.own_heads h FULL JOIN sluice.own_wanted_tables w USING (namespace, name);

-- A query reads only the tables that it names. The planner has statistics of all namespaces for the plain columns, and none for expressions.
CREATE OR REPLACE VIEW sluice.rows WITH (security_barrier) AS
SELECT h.namespace, h.name AS table_name, r.key, jsonb_object(r.fields) AS data, r.changed_at
FROM sluice.own_heads h, LATERAL (
    SELECT key || '' AS key, fields, changed_at + interval '0' AS changed_at
    FROM sluice.table_rows WHERE table_id = h.id AND fields IS NOT NULL OFFSET 0) r;

-- TABLES

-- What the policies of each pool read of a table. The cleanup removes a row together with its wanted table.
CREATE TABLE sluice.table_readers (
    namespace text NOT NULL,
    name      text NOT NULL,
    pool      text NOT NULL,
    columns   text[] NOT NULL,
    numbers   text[] NOT NULL, -- the columns that int() converts
    days      text[] NOT NULL, -- the columns whose number is a start day
    dates     text[] NOT NULL, -- the columns that are compared with period.start
    max_bytes bigint NOT NULL, -- what the other tables leave of the namespace's budget
    wanted_at timestamptz NOT NULL,
    PRIMARY KEY (namespace, name, pool),
    FOREIGN KEY (namespace, name) REFERENCES sluice.wanted_tables ON DELETE CASCADE
) WITH (fillfactor = 20);

-- It omits a pool that has stopped reading a table which others still read.
CREATE VIEW sluice.own_table_readers WITH (security_barrier) AS
SELECT r.* FROM sluice.table_readers r JOIN sluice.own_wanted_tables w USING (namespace, name)
WHERE r.wanted_at > w.wanted_at - interval '1 hour'
OFFSET 0;

-- Reports whether a text is neither empty, 0, nor a mark for no value. Package tablefile has the same marks.
CREATE FUNCTION sluice.is_value(text) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
    SELECT $1 OPERATOR(pg_catalog.<>) ALL (ARRAY['', '0', E'\\N', 'NULL', 'null', 'None', 'NaN', '#N/A'])
$$;

-- Raises an error if the caller's temporary table lacks a column that is in use or most of its values, or does not fit into an
-- enforcer. With force, or if the column was missing before, it only warns.
CREATE FUNCTION sluice.check_readers(namespace text, table_name text, force boolean) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
#variable_conflict use_variable
DECLARE
    wanted text[];
    tightest record;
    copied record;
    bytes bigint;
    lacking text;
    emptied record;
    problem text;
BEGIN
    SELECT r.pool, r.max_bytes INTO tightest FROM sluice.own_table_readers r
    WHERE (r.namespace, r.name) = (namespace, table_name) ORDER BY r.max_bytes LIMIT 1;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    wanted := ARRAY(
        SELECT DISTINCT unnest(r.columns) FROM sluice.own_table_readers r WHERE (r.namespace, r.name) = (namespace, table_name) ORDER BY 1);

    -- The sizes are those of package table: a row takes 10 bytes, a value 2, and each of up to 1024 parts 64.
    SELECT coalesce(sum(f.bytes), 0) AS bytes, coalesce(array_agg(f.name), '{}') AS columns, jsonb_object_agg(f.name, f.filled) AS filled INTO copied FROM (
        SELECT e.key AS name, count(*) FILTER (WHERE sluice.is_value(e.value)) AS filled,
               sum(2 + octet_length(e.value) + (octet_length(e.value) > 127)::integer) FILTER (WHERE e.value <> '') AS bytes
        FROM pg_temp.sluice_rows c, jsonb_each_text(CASE WHEN jsonb_typeof(c.data::jsonb) = 'object' THEN c.data::jsonb END) e
        GROUP BY e.key) f;
    SELECT copied.bytes + sum(10 + octet_length(c.key::text)) + 64 * least(count(*), 1024) INTO bytes FROM pg_temp.sluice_rows c;
    IF bytes IS NULL THEN -- there are no rows
        RETURN;
    END IF;

    IF bytes > tightest.max_bytes THEN
        problem := format('the table %s/%s would take %s, and the budget of its namespace leaves %s in the pool %s, whose enforcers would keep the old rows',
            namespace, table_name, pg_size_pretty(bytes), pg_size_pretty(tightest.max_bytes), tightest.pool);
        IF NOT force THEN
            RAISE invalid_parameter_value USING MESSAGE = problem || ': export fewer columns, raise maxSize in the pool''s spec.tables, or pass force => true';
        END IF;
        RAISE WARNING USING MESSAGE = problem;
    END IF;

    FOR lacking IN SELECT unnest(wanted) EXCEPT SELECT unnest(copied.columns) ORDER BY 1 LOOP
        problem := format('a policy reads the column %L, and the new rows of the table %s/%s have only %s',
            lacking, namespace, table_name, left(copied.columns::text, 400));
        IF NOT force AND EXISTS (SELECT FROM sluice.rows s WHERE s.namespace = namespace AND s.table_name = table_name AND s.data ->> lacking <> '') THEN
            RAISE invalid_parameter_value USING MESSAGE = problem || ': export the column under that name, or pass force => true';
        END IF;
        RAISE WARNING USING MESSAGE = problem || ', so it is empty for every client';
    END LOOP;

    -- Only a column with few values needs a look at the old ones.
    FOR emptied IN
        SELECT w.name, (copied.filled ->> w.name)::bigint AS has, old.had FROM unnest(wanted) w (name), LATERAL (
            SELECT count(*) FILTER (WHERE sluice.is_value(s.data ->> w.name)) AS had, count(*) AS total
            FROM sluice.rows s WHERE s.namespace = namespace AND s.table_name = table_name
              AND 2 * (copied.filled ->> w.name)::bigint < (SELECT t.row_count FROM sluice.tables t WHERE (t.namespace, t.table_name) = (namespace, table_name))) old
        WHERE NOT force AND 2 * old.had > old.total AND 2 * (copied.filled ->> w.name)::bigint < old.had
    LOOP
        RAISE invalid_parameter_value USING MESSAGE = format(
            'a policy reads the column %L of the table %s/%s, which would have only %s values other than 0, instead of %s: check the query of the export, or pass force => true',
            emptied.name, namespace, table_name, emptied.has, emptied.had);
    END LOOP;
END $$;

-- As in version 3, but with check_readers.
CREATE OR REPLACE FUNCTION sluice.replace_rows(namespace text, table_name text, force boolean DEFAULT false,
    OUT added bigint, OUT changed bigint, OUT deleted bigint)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    batch_rows CONSTANT integer := 10000; -- bounds the memory of write_rows
    total bigint;
    gone text[];
    batch record;
    counts record;
    skipped bigint;
BEGIN
    PERFORM sluice.check_copy();
    PERFORM sluice.open_table(namespace, table_name);
    -- A full join cannot be a nested loop, which would be quadratic when the statistics lack a new table.
    SELECT count(r.key), array_agg(r.key) FILTER (WHERE c.key IS NULL AND r.key IS NOT NULL) INTO total, gone
    FROM pg_temp.sluice_rows c FULL JOIN (
        SELECT key FROM sluice.rows s WHERE s.namespace = replace_rows.namespace AND s.table_name = replace_rows.table_name
    ) r ON r.key = c.key::text;
    IF 2 * cardinality(gone) > total AND force IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = format(
            'this would delete %s of the %s rows of the table %s/%s, such as %L: check that the copy is complete, or pass force => true',
            cardinality(gone), total, namespace, table_name, gone[1]);
    END IF;
    PERFORM sluice.check_readers(namespace, table_name, force IS TRUE);
    SELECT * INTO added, changed, deleted, skipped FROM sluice.write_rows(namespace, table_name, gone, NULL, false);

    FOR batch IN
        SELECT array_agg(d.key) AS keys, array_agg(d.data) AS data FROM (
            SELECT c.key::text, c.data::jsonb, row_number() OVER () / batch_rows AS number
            FROM pg_temp.sluice_rows c FULL JOIN (
                SELECT key, data FROM sluice.rows s WHERE s.namespace = replace_rows.namespace AND s.table_name = replace_rows.table_name
            ) r ON r.key = c.key::text
            -- A row with a number, a boolean or a null always passes, and write_rows compares its text.
            WHERE coalesce(r.data <> c.data::jsonb, r.key IS NULL)) d
        GROUP BY d.number
    LOOP
        counts := sluice.write_rows(namespace, table_name, batch.keys, batch.data, false);
        added := added + counts.added;
        changed := changed + counts.changed;
        skipped := skipped + counts.skipped;
    END LOOP;
    IF skipped > 0 THEN
        RAISE NOTICE 'kept % rows that put_row has written since this transaction began', skipped;
    END IF;
END $$;

-- Notes whether the file of a load ends within a line, and returns that for the last load.
CREATE FUNCTION sluice.note_file_end(namespace text, table_name text, within_line boolean) RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    table_id integer := sluice.open_table(namespace, table_name);
    before boolean := (SELECT ended_within_line FROM sluice.table_heads WHERE id = table_id);
BEGIN
    UPDATE sluice.table_heads SET ended_within_line = within_line WHERE id = table_id;
    RETURN before;
END $$;

-- The list has each function that a role calls, because PUBLIC may lack the right to execute it.
CREATE OR REPLACE FUNCTION sluice.bound_privileges() RETURNS SETOF text LANGUAGE sql IMMUTABLE AS $$
    VALUES ('SELECT ON sluice.namespace_usage, sluice.crossings, sluice.tables, sluice.rows, sluice.denials, sluice.own_table_readers'),
           ('EXECUTE ON FUNCTION sluice.put_row, sluice.replace_rows, sluice.check_copy, sluice.open_table, sluice.write_rows'),
           ('EXECUTE ON FUNCTION sluice.check_readers, sluice.is_value, sluice.note_file_end, sluice.key_hash')
$$;

SELECT sluice.bind_role(b.role, b.namespace) FROM sluice.role_bindings b JOIN pg_roles r ON r.rolname = b.role;

-- These locks block the writes of enforcers, so they come last.
CREATE TRIGGER separate_periods AFTER INSERT ON sluice.totals REFERENCING NEW TABLE AS added EXECUTE FUNCTION sluice.after_totals();
CREATE TRIGGER separate_periods AFTER INSERT ON sluice.records REFERENCING NEW TABLE AS added EXECUTE FUNCTION sluice.after_records();

SELECT sluice.separate_periods();
