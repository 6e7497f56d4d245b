-- 2027-01-08T10:42:14Z
SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA sluice;
CREATE FUNCTION sluice.clean_up(at timestamp with time zone, every interval, width integer, max_rows integer) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    AS $$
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
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE sluice.records (
    counter uuid NOT NULL,
    slice_end bigint NOT NULL,
    since bigint NOT NULL,
    writer bigint NOT NULL,
    hold bigint NOT NULL,
    limit_id bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    covers_from bigint,
    period_start timestamp with time zone,
    period_end timestamp with time zone,
    tokens bigint NOT NULL,
    version bigint NOT NULL,
    tx xid8,
    open_holds jsonb,
    spaces bigint[] NOT NULL,
    global boolean NOT NULL,
    rank bytea NOT NULL,
    data bytea NOT NULL
)
WITH (fillfactor='80', autovacuum_vacuum_scale_factor='0.05');
CREATE FUNCTION sluice.covering(counter uuid, since bigint, spaces bigint[]) RETURNS SETOF sluice.records
    LANGUAGE sql STABLE
    AS $_$
    SELECT * FROM sluice.records c
    WHERE c.counter = $1 AND c.slice_end = 0 AND c.covers_from <= $2 AND $2 < c.since AND c.spaces @> $3
      AND (c.covers_from = 0 OR NOT EXISTS (
          SELECT FROM sluice.records z
          WHERE z.counter = $1 AND z.covers_from = 0 AND z.since > c.covers_from AND z.spaces && c.spaces))
$_$;
CREATE TABLE sluice.cleanup (
    single boolean DEFAULT true NOT NULL,
    due_at timestamp with time zone DEFAULT '-infinity'::timestamp with time zone NOT NULL,
    counter uuid,
    began_at timestamp with time zone,
    spaces_seen bigint[] DEFAULT '{}'::bigint[] NOT NULL,
    CONSTRAINT cleanup_single_check CHECK (single)
);
CREATE FUNCTION sluice.delete_pools(round sluice.cleanup, at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION sluice.delete_records(lo uuid, hi uuid, at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION sluice.delete_totals(lo uuid, hi uuid, at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION sluice.oldest_totals(lo uuid, hi uuid, max_counters integer) RETURNS TABLE(counter uuid, period_end timestamp with time zone)
    LANGUAGE sql STABLE
    AS $$
    WITH RECURSIVE oldest AS (
        (SELECT t.counter, t.period_end FROM sluice.totals t WHERE t.counter BETWEEN lo AND hi ORDER BY 1, 2 LIMIT 1)
        UNION ALL
        SELECT n.* FROM oldest o, LATERAL (
            SELECT t.counter, t.period_end FROM sluice.totals t WHERE t.counter > o.counter AND t.counter <= hi ORDER BY 1, 2 LIMIT 1) n
    )
    SELECT * FROM oldest LIMIT max_counters
$$;
CREATE FUNCTION sluice.step_end(lo uuid, width integer, max_rows integer) RETURNS uuid
    LANGUAGE plpgsql
    AS $$
DECLARE
    prefix integer := ('x' || left(lo::text, 4))::bit(16)::integer + width;
    hi uuid := CASE WHEN prefix > 65535 THEN repeat('f', 32) ELSE rpad(lpad(to_hex(prefix), 4, '0'), 32, '0') END;
BEGIN
    hi := least(hi, (SELECT counter FROM sluice.records WHERE counter > lo AND counter < hi ORDER BY 1 OFFSET max_rows LIMIT 1));
    -- A counter may cost a month of totals.
    hi := least(hi, (SELECT counter FROM sluice.oldest_totals(lo, hi, max_rows / 10 + 2) ORDER BY 1 OFFSET max_rows / 10 + 1));
    RETURN least(hi, (SELECT counter FROM sluice.clients WHERE counter > lo AND counter < hi ORDER BY 1 OFFSET max_rows LIMIT 1));
END $$;
CREATE FUNCTION sluice.sum_records(lo uuid, hi uuid, at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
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
CREATE TABLE sluice.clients (
    counter uuid NOT NULL,
    key text[] NOT NULL,
    written_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE sluice.enforcers (
    pool text NOT NULL,
    node text NOT NULL,
    space bigint NOT NULL,
    heartbeat bigint NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    stopped boolean NOT NULL,
    counters bigint NOT NULL,
    retention interval NOT NULL,
    written_until bigint NOT NULL,
    pool_written_until bigint NOT NULL,
    owned bytea NOT NULL
)
WITH (fillfactor='20');
CREATE TABLE sluice.limits (
    id bigint NOT NULL,
    namespace text NOT NULL,
    policy text NOT NULL,
    name text NOT NULL
);
CREATE TABLE sluice.schema_version (
    single boolean DEFAULT true NOT NULL,
    version integer NOT NULL,
    oldest integer NOT NULL,
    CONSTRAINT schema_version_single_check CHECK (single)
);
CREATE TABLE sluice.shared_seed (
    single boolean DEFAULT true NOT NULL,
    seed bytea NOT NULL,
    CONSTRAINT shared_seed_single_check CHECK (single)
);
CREATE TABLE sluice.spaces (
    id bigint NOT NULL,
    pool text NOT NULL,
    seed bytea NOT NULL,
    born bigint NOT NULL,
    global_limits bigint[] DEFAULT '{}'::bigint[] NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    written_at timestamp with time zone NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE sluice.totals (
    counter uuid NOT NULL,
    period_end timestamp with time zone NOT NULL,
    period_start timestamp with time zone NOT NULL,
    space bigint NOT NULL,
    limit_id bigint NOT NULL,
    day integer NOT NULL,
    global boolean NOT NULL,
    tokens numeric NOT NULL
)
WITH (autovacuum_analyze_scale_factor='0.01');
CREATE VIEW sluice.unsummed AS
 SELECT r.ctid AS row_id,
    r.counter,
    r.period_end,
    r.period_start,
    r.spaces[1] AS space,
    r.limit_id,
    d.day,
    r.global,
        CASE
            WHEN ((r.hold = 0) AND (r.open_holds IS NULL)) THEN (r.tokens)::numeric
            WHEN (r.hold = 0) THEN ((r.tokens)::numeric + ( SELECT COALESCE(sum((jsonb_each_text.value)::bigint), (0)::numeric) AS "coalesce"
               FROM jsonb_each_text(r.open_holds) jsonb_each_text(key, value)))
            WHEN (r.version = 0) THEN (0)::numeric
            ELSE (COALESCE(( SELECT
                    CASE
                        WHEN (r.hold > c.version) THEN r.tokens
                        ELSE COALESCE((r.tokens - ((c.open_holds ->> (r.hold)::text))::bigint), (0)::bigint)
                    END AS "coalesce"
               FROM sluice.records c
              WHERE ((c.counter = r.counter) AND (c.slice_end = r.slice_end) AND (c.since = r.since) AND (c.writer = r.writer) AND (c.hold = 0))), r.tokens))::numeric
        END AS tokens,
    r.since,
    r.spaces,
    r.expires_at
   FROM sluice.records r,
    LATERAL ( SELECT (((r.slice_end - 1) / '86400000000000'::bigint))::integer AS day) d
  WHERE ((r.period_start IS NOT NULL) AND (NOT (EXISTS ( SELECT
           FROM sluice.totals t
          WHERE (((t.counter = r.counter) AND (t.period_end = r.period_end) AND (t.day = d.day)) AND (NOT (t.period_start IS DISTINCT FROM r.period_start)))
         OFFSET 0))));
CREATE VIEW sluice.usage AS
 SELECT parts.pool,
    parts.namespace,
    parts.policy,
    parts.limit_name,
    parts.client,
    parts.key,
    parts.period_start,
    parts.period_end,
    sum(parts.tokens) AS tokens
   FROM ( SELECT s.pool,
            l.namespace,
            l.policy,
            l.name AS limit_name,
            (encode(uuid_send(u.counter), 'hex'::text) COLLATE "C") AS client,
            c.key,
            u.period_start,
            u.period_end,
            u.tokens
           FROM (((sluice.unsummed u
             LEFT JOIN sluice.spaces s ON (((s.id = u.space) AND (NOT u.global))))
             LEFT JOIN sluice.limits l ON ((l.id = u.limit_id)))
             LEFT JOIN sluice.clients c ON ((c.counter = u.counter)))
        UNION ALL
         SELECT s.pool,
            l.namespace,
            l.policy,
            l.name,
            (encode(uuid_send(u.counter), 'hex'::text) COLLATE "C") AS encode,
            c.key,
            u.period_start,
            u.period_end,
            u.tokens
           FROM (((sluice.totals u
             LEFT JOIN sluice.spaces s ON (((s.id = u.space) AND (NOT u.global))))
             LEFT JOIN sluice.limits l ON ((l.id = u.limit_id)))
             LEFT JOIN sluice.clients c ON ((c.counter = u.counter)))) parts
  GROUP BY parts.client, parts.period_start, parts.period_end, parts.pool, parts.namespace, parts.policy, parts.limit_name, parts.key
 HAVING (sum(parts.tokens) <> (0)::numeric);
CREATE TABLE sluice.volume_values (
    volume bigint NOT NULL,
    bucket text NOT NULL,
    key bytea NOT NULL,
    value bytea NOT NULL
)
WITH (fillfactor='80');
ALTER TABLE ONLY sluice.volume_values ALTER COLUMN value SET STORAGE EXTERNAL;
CREATE TABLE sluice.volumes (
    id bigint NOT NULL,
    pool text NOT NULL,
    node text DEFAULT ''::text NOT NULL,
    claimed_at timestamp with time zone NOT NULL,
    backend integer NOT NULL,
    writes bigint NOT NULL,
    written_at timestamp with time zone DEFAULT now() NOT NULL,
    spare_since timestamp with time zone,
    seed bytea,
    born bigint DEFAULT 0 NOT NULL,
    charged_to bigint[] DEFAULT '{}'::bigint[] NOT NULL,
    origin bytea,
    ends bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='20');
INSERT INTO sluice.cleanup VALUES (true, '2027-01-08 10:42:14.644259+00', '05fd0000-0000-0000-0000-000000000000', '2027-01-08 10:42:01.613159+00', '{}');
INSERT INTO sluice.clients VALUES ('6c6b8732-d345-f1ac-7893-561c0e19e182', '{/bob}', '2027-01-08 10:42:07.594351+00');
INSERT INTO sluice.clients VALUES ('7543ff3a-784e-9bda-4dbe-5ddc35bc61ce', '{/alice}', '2027-01-08 10:42:07.594351+00');
INSERT INTO sluice.clients VALUES ('d98061a0-61d9-b19b-30e8-f71d0ade54cb', '{/alice}', '2027-01-08 10:42:07.594351+00');
INSERT INTO sluice.enforcers VALUES ('us', 'node-1', 6444823433067518228, 2991809631783739282, '2027-01-08 10:42:14.619269+00', true, 0, '9600:00:00', 1799404934619145906, 1799404933842478547, '\xffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff');
INSERT INTO sluice.enforcers VALUES ('eu', 'node-0', 290169537238308094, 1226686441266254187, '2027-01-08 10:42:14.62036+00', true, 0, '9600:00:00', 1799404934620196717, 1799404933855642090, '\xffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff');
INSERT INTO sluice.limits VALUES (-6967909909124020416, 'shop', 'pool', 'pool');
INSERT INTO sluice.limits VALUES (-1480683235172177821, 'shop', 'global', 'global');
INSERT INTO sluice.records VALUES ('6c6b8732-d345-f1ac-7893-561c0e19e182', 1799452800000000000, 1799404927544812760, -3018363685491051935, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 5, 1, '746', NULL, '{-8285250926191037549}', true, '\x0000000118f8c53f796564d8', '\x01820feb738e714eafa8630004e80704e80718f8c53f796564d800d61c9e38535df261d0ecfccac5e215010500');
INSERT INTO sluice.records VALUES ('7543ff3a-784e-9bda-4dbe-5ddc35bc61ce', 1799452800000000000, 1799404927497534653, -3018363685491051935, 0, -6967909909124020416, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 12, 1, NULL, NULL, '{6444823433067518228}', false, '\x0000000118f8c53f7693fcbd', '\x01820f9f4d02daefbd07400004e80704e80718f8c53f7693fcbd00d61c9e38535df261868d88f8c5e215010c00');
INSERT INTO sluice.records VALUES ('d98061a0-61d9-b19b-30e8-f71d0ade54cb', 1799452800000000000, 1799404927527665624, -3018363685491051935, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 12, 1, '746', NULL, '{-8285250926191037549}', true, '\x0000000118f8c53f785fbfd8', '\x01820feb738e714eafa8630004e80704e80718f8c53f785fbfd800d61c9e38535df261d080aadbc5e215010c00');
INSERT INTO sluice.records VALUES ('7543ff3a-784e-9bda-4dbe-5ddc35bc61ce', 1799452800000000000, 1799404927484284578, 3296978460366494517, 0, -6967909909124020416, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 30, 1, NULL, NULL, '{290169537238308094}', false, '\x0000000118f8c53f75c9cea2', '\x01820f9f4d02daefbd07400004e80704e80718f8c53f75c9cea2002dc138710a425b35bcc5d984c6e215011e00');
INSERT INTO sluice.records VALUES ('d98061a0-61d9-b19b-30e8-f71d0ade54cb', 1799452800000000000, 1799404927514044573, 3296978460366494517, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 30, 1, '748', NULL, '{-8285250926191037549}', true, '\x0000000118f8c53f778fe89d', '\x01820feb738e714eafa8630004e80704e80718f8c53f778fe89d002dc138710a425b35c6dda8e8c5e215011e00');
INSERT INTO sluice.records VALUES ('6c6b8732-d345-f1ac-7893-561c0e19e182', 0, 1799404930576500992, -7626513448589743251, 0, -1480683235172177821, '2028-01-02 01:11:00+00', 0, NULL, NULL, 0, 0, '756', NULL, '{-8285250926191037549}', true, '\x00000000', '\x01800feb738e714eafa8630004e80704e80718f8c5402e19490000');
INSERT INTO sluice.records VALUES ('6c6b8732-d345-f1ac-7893-561c0e19e182', 1799452800000000000, 1799404930589750015, -3018363685491051935, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 1, 1, '756', NULL, '{-8285250926191037549}', true, '\x0000000118f8c5402ee372ff', '\x01820feb738e714eafa8630004e80704e80718f8c5402ee372ff00d61c9e38535df26182b48cf3aee215010100');
INSERT INTO sluice.schema_version VALUES (true, 2, 1);
INSERT INTO sluice.shared_seed VALUES (true, '\x92ae4255d35c6b57406b6ee56e1d2237');
INSERT INTO sluice.spaces VALUES (6444823433067518228, 'us', '\x92ae4255d35c6b57406b6ee56e1d2237', 1799404923502542554, '{-1480683235172177821}', '2027-01-08 10:42:03.589744+00', '2027-01-08 10:42:14.619269+00', '2028-01-02 01:11:00+00');
INSERT INTO sluice.spaces VALUES (290169537238308094, 'eu', '\x92ae4255d35c6b57406b6ee56e1d2237', 1799404919535365743, '{-1480683235172177821}', '2027-01-08 10:41:59.602986+00', '2027-01-08 10:42:14.62036+00', '2028-01-02 01:11:00+00');
INSERT INTO sluice.volumes VALUES (5467882019423099794, 'eu', 'node-0', '1970-01-01 00:00:00+00', 1796, 2, '2027-01-08 10:41:59.628508+00', NULL, '\x92ae4255d35c6b57406b6ee56e1d2237', 1799404919535365743, '{}', '\xd530e31f18f8c53da130502f2d2a6327c1ce99c0', 0);
INSERT INTO sluice.volumes VALUES (170201078842473154, 'us', 'node-1', '1970-01-01 00:00:00+00', 1815, 2, '2027-01-08 10:42:03.632294+00', NULL, '\x92ae4255d35c6b57406b6ee56e1d2237', 1799404923502542554, '{}', '\x3991280518f8c53e8ff013c1107ece52c97e1d37', 0);
ALTER TABLE ONLY sluice.cleanup
    ADD CONSTRAINT cleanup_pkey PRIMARY KEY (single);
ALTER TABLE ONLY sluice.clients
    ADD CONSTRAINT clients_pkey PRIMARY KEY (counter);
ALTER TABLE ONLY sluice.enforcers
    ADD CONSTRAINT enforcers_pkey PRIMARY KEY (pool, node);
ALTER TABLE ONLY sluice.limits
    ADD CONSTRAINT limits_pkey PRIMARY KEY (id);
ALTER TABLE ONLY sluice.records
    ADD CONSTRAINT records_pkey PRIMARY KEY (counter, slice_end, since, writer, hold);
ALTER TABLE ONLY sluice.schema_version
    ADD CONSTRAINT schema_version_pkey PRIMARY KEY (single);
ALTER TABLE ONLY sluice.shared_seed
    ADD CONSTRAINT shared_seed_pkey PRIMARY KEY (single);
ALTER TABLE ONLY sluice.spaces
    ADD CONSTRAINT spaces_pkey PRIMARY KEY (id);
ALTER TABLE ONLY sluice.totals
    ADD CONSTRAINT totals_pkey PRIMARY KEY (counter, period_end, day, period_start, space);
ALTER TABLE ONLY sluice.volume_values
    ADD CONSTRAINT volume_values_pkey PRIMARY KEY (volume, bucket, key);
ALTER TABLE ONLY sluice.volumes
    ADD CONSTRAINT volumes_pkey PRIMARY KEY (id);
CREATE INDEX clients_key_idx ON sluice.clients USING hash (key);
CREATE INDEX records_counter_idx ON sluice.records USING btree (counter) WHERE (covers_from = 0);
CREATE INDEX records_encode_idx ON sluice.records USING btree (encode(uuid_send(counter), 'hex'::text) COLLATE "C") WHERE (period_start IS NOT NULL);
CREATE INDEX records_period_start_limit_id_idx ON sluice.records USING btree (period_start, limit_id) WHERE (period_start IS NOT NULL);
CREATE INDEX records_tx_idx ON sluice.records USING btree (tx) WHERE (tx IS NOT NULL);
CREATE INDEX totals_encode_idx ON sluice.totals USING btree (encode(uuid_send(counter), 'hex'::text) COLLATE "C");
CREATE INDEX totals_period_start_limit_id_idx ON sluice.totals USING btree (period_start, limit_id);
CREATE INDEX totals_space_idx ON sluice.totals USING btree (space);
CREATE STATISTICS sluice.records_client ON (encode(uuid_send(counter), 'hex'::text) COLLATE "C") FROM sluice.records;
ALTER TABLE ONLY sluice.volume_values
    ADD CONSTRAINT volume_values_volume_fkey FOREIGN KEY (volume) REFERENCES sluice.volumes(id) ON DELETE CASCADE;
