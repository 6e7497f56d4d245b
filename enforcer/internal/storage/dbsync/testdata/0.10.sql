-- 2027-01-10T06:37:43Z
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
CREATE FUNCTION sluice.after_records() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION sluice.after_totals() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM sluice.note_overlaps(array_agg(counter), array_agg(space), array_agg(period_start), array_agg(period_end))
    FROM added HAVING count(*) > 0;
    RETURN NULL;
END $$;
CREATE FUNCTION sluice.bind_role(role name, namespace text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
DECLARE
    privilege text;
BEGIN
    IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = role) THEN
        RAISE undefined_object USING MESSAGE = format('there is no role %L: create it first', role);
    END IF;
    IF (namespace ~ '^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$') IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = format('%L is not the name of a namespace: call bind_role once for each namespace', namespace);
    END IF;
    INSERT INTO sluice.role_bindings VALUES (role, namespace) ON CONFLICT DO NOTHING;
    EXECUTE format('GRANT USAGE ON SCHEMA sluice TO %I', role);
    FOR privilege IN SELECT sluice.bound_privileges() LOOP
        EXECUTE format('GRANT %s TO %I', privilege, role);
    END LOOP;
END $_$;
CREATE FUNCTION sluice.bound_privileges() RETURNS SETOF text
    LANGUAGE sql IMMUTABLE
    AS $$
    VALUES ('SELECT ON sluice.namespace_usage, sluice.crossings, sluice.tables, sluice.rows, sluice.denials, sluice.own_table_readers'),
           ('EXECUTE ON FUNCTION sluice.put_row, sluice.replace_rows, sluice.check_copy, sluice.open_table, sluice.write_rows'),
           ('EXECUTE ON FUNCTION sluice.check_readers, sluice.is_value, sluice.note_file_end, sluice.key_hash, sluice.may_see_plans'),
           ('EXECUTE ON FUNCTION sluice.usage_of, sluice.usage_at, sluice.crossings_at, sluice.crossings_since, sluice.denials_since, sluice.get_row'),
           ('EXECUTE ON FUNCTION sluice.usage_by_day, sluice.check_columns')
$$;
CREATE FUNCTION sluice.check_columns(namespace text, table_name text, force boolean) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
#variable_conflict use_variable
DECLARE
    wanted text[];
    tightest record;
    copied record;
    bytes bigint;
    unread text[];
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
    unread := ARRAY(SELECT c FROM unnest(copied.columns) c WHERE c <> ALL (wanted) AND (copied.filled ->> c)::bigint > 0);
    FOR lacking IN SELECT unnest(wanted) EXCEPT SELECT unnest(copied.columns) ORDER BY 1 LOOP
        problem := format('a policy reads the column %L, and the new rows of the table %s/%s have only %s',
            lacking, namespace, table_name, left(copied.columns::text, 400));
        IF NOT force AND (
            SELECT bool_or(s.data ->> lacking <> '') AND (2 * count(s.data -> lacking) > count(*) OR EXISTS (
                SELECT unnest(unread)
                EXCEPT SELECT jsonb_object_keys(o.data) FROM sluice.rows o WHERE o.namespace = namespace AND o.table_name = table_name))
            FROM sluice.rows s WHERE s.namespace = namespace AND s.table_name = table_name
        ) THEN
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
CREATE FUNCTION sluice.check_copy() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    bad record;
BEGIN
    IF (SELECT count(*) FROM pg_attribute WHERE attrelid = to_regclass('pg_temp.sluice_rows') AND attname IN ('key', 'data')) < 2 THEN
        RAISE undefined_table USING MESSAGE = 'there are no rows to copy: run CREATE TEMPORARY TABLE sluice_rows (key text, data jsonb) '
            'ON COMMIT DROP in the same transaction, and fill that table';
    END IF;
    SELECT key::text COLLATE "C" AS key, count(*) AS copies INTO bad FROM pg_temp.sluice_rows
    GROUP BY 1 HAVING count(*) > 1 OR bool_or(data IS NULL) LIMIT 1;
    IF FOUND THEN
        RAISE invalid_parameter_value USING MESSAGE = format('row %L: %s', left(bad.key, 80), CASE
            WHEN coalesce(bad.key, '') = '' THEN 'the key is empty: give the row a key'
            WHEN bad.copies > 1 THEN format('the key appears %s times: keep one row for each key', bad.copies)
            ELSE 'the data is NULL: write an object, or leave the row out to delete it' END);
    END IF;
END $$;
CREATE FUNCTION sluice.check_drop() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
DECLARE
    our_views CONSTANT text[] := '{caller, crossings, denials, indexed_crossings, indexed_denials, indexed_rows, indexed_usage,
        moved_crossings, namespace_usage, own_crossings, own_denials, own_heads, own_limits, own_periods, own_rows, own_table_readers,
        own_usage, own_usage_parts, own_wanted_tables, pool_periods, rows, tables, timed_records, timed_totals, unsummed, usage, usage_parts}';
    objects text;
BEGIN
    SELECT string_agg(DISTINCT coalesce(pg_describe_object('pg_class'::regclass, r.ev_class, 0), pg_describe_object(d.classid, d.objid, d.objsubid)), ', ')
    INTO objects
    FROM pg_depend d LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid,
         pg_identify_object_as_address(d.classid, d.objid, 0) dependent
    WHERE d.deptype = 'n' AND (pg_identify_object(d.refclassid, d.refobjid, 0)).schema = 'sluice'
      AND (dependent.object_names[1] <> 'sluice' OR r.oid IS NOT NULL AND dependent.object_names[2] <> ALL (our_views));
    IF objects IS NOT NULL THEN
        RAISE dependent_objects_still_exist USING MESSAGE = format(
            'dropping the schema sluice would also drop %s: save their definitions and grants, drop them, and create them again after the restore', objects);
    END IF;
END $$;
CREATE FUNCTION sluice.check_readers(namespace text, table_name text, force boolean) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    AS $$
#variable_conflict use_variable
DECLARE
    name text;
    counts record;
BEGIN
    PERFORM sluice.check_columns(namespace, table_name, force);
    FOR name IN SELECT DISTINCT unnest(r.credits) FROM sluice.own_table_readers r WHERE (r.namespace, r.name) = (namespace, table_name) AND NOT force ORDER BY 1 LOOP
        -- As in replace_rows, a full join cannot be a nested loop.
        SELECT count(old.key || c.key::text) AS had, count(old.key || c.key::text) FILTER (
            WHERE (sluice.is_value(c.data::jsonb ->> name) OR c.data::jsonb ->> name = '0') IS NOT TRUE) AS lost -- a chargeback may leave 0
        INTO counts FROM pg_temp.sluice_rows c FULL JOIN (
            SELECT s.key FROM sluice.rows s WHERE s.namespace = namespace AND s.table_name = table_name AND sluice.is_value(s.data ->> name)
        ) old ON old.key = c.key::text;
        IF 2 * counts.lost > counts.had THEN
            RAISE invalid_parameter_value USING MESSAGE = format(
                'credits depend on the column %L of the table %s/%s, and %s of the %s rows with a value would lose it, which can refill credits or take them away: '
                'check the query of the export, or pass force => true', name, namespace, table_name, counts.lost, counts.had);
        END IF;
    END LOOP;
END $$;
CREATE FUNCTION sluice.checked_fields(key text, data jsonb, fields text[]) RETURNS text[]
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
DECLARE
    key_bytes integer := octet_length(convert_to(key, 'UTF8'));
    row_bytes integer := octet_length(convert_to(array_to_string(fields, ''), 'UTF8'));
    nested CONSTANT jsonpath := 'strict $.* ? (@.type() == "object" || @.type() == "array")';
    problem text := CASE
        WHEN coalesce(key, '') = '' THEN 'the key is empty: give the row a key'
        WHEN key_bytes > 255 THEN format('the key has %s bytes: use at most 255, or a hash of it', key_bytes)
        WHEN jsonb_typeof(data) <> 'object' THEN format('the data is a JSON %s: write an object, such as {"plan": "pro"}', jsonb_typeof(data))
        WHEN cardinality(fields) > 2 * 64 THEN format('the row has %s columns: use at most 64', cardinality(fields) / 2)
        WHEN row_bytes > 4096 THEN format('the names and values of the row have %s bytes: use at most 4096', row_bytes)
    END;
BEGIN
    IF problem IS NULL AND data @? nested THEN
        SELECT format('the column %L is a JSON %s: write a string, a number or a boolean', e.key, jsonb_typeof(e.value)) INTO problem
        FROM jsonb_each(data) e WHERE jsonb_typeof(e.value) IN ('object', 'array');
    END IF;
    IF problem IS NOT NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = format('row %L: %s', left(key, 80), problem);
    END IF;
    RETURN CASE WHEN data IS NOT NULL THEN fields END;
END $_$;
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
CREATE FUNCTION sluice.may_see_plans() RETURNS boolean
    LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER PARALLEL RESTRICTED
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RETURN (SELECT has_all FROM sluice.caller);
END $$;
CREATE TABLE sluice.role_bindings (
    role name NOT NULL,
    namespace text NOT NULL
);
CREATE VIEW sluice.caller AS
 SELECT caller.role,
    pg_has_role(caller.role, ( SELECT pg_class.relowner
           FROM pg_class
          WHERE (pg_class.oid = ('sluice.role_bindings'::regclass)::oid)), 'USAGE'::text) AS has_all,
    ARRAY( SELECT b.namespace
           FROM (sluice.role_bindings b
             JOIN pg_roles r ON ((r.rolname = b.role)))
          WHERE pg_has_role(caller.role, r.oid, 'USAGE'::text)) AS namespaces
   FROM ( SELECT COALESCE((NULLIF(current_setting('role'::text), 'none'::text))::name, SESSION_USER) AS role) caller;
CREATE TABLE sluice.clients (
    counter uuid NOT NULL,
    key text[] NOT NULL,
    written_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE sluice.crossing_rows (
    counter uuid NOT NULL,
    period_start timestamp with time zone NOT NULL,
    quota bigint NOT NULL,
    percent integer NOT NULL,
    pool text NOT NULL,
    limit_id bigint NOT NULL,
    period_end timestamp with time zone NOT NULL,
    tokens bigint NOT NULL,
    crossed_at timestamp with time zone NOT NULL,
    key_due timestamp with time zone
);
CREATE TABLE sluice.limits (
    id bigint NOT NULL,
    namespace text NOT NULL,
    policy text NOT NULL,
    name text NOT NULL
);
CREATE TABLE sluice.moved_periods (
    counter uuid NOT NULL,
    space bigint NOT NULL,
    period_start timestamp with time zone NOT NULL,
    period_end timestamp with time zone NOT NULL,
    limit_id bigint NOT NULL,
    global boolean NOT NULL,
    last_since bigint NOT NULL
);
CREATE TABLE sluice.overlapping_clients (
    counter uuid NOT NULL,
    space bigint NOT NULL,
    after timestamp with time zone NOT NULL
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
CREATE VIEW sluice.pool_periods AS
 SELECT m.counter,
    COALESCE(( SELECT s.pool
           FROM sluice.spaces s
          WHERE ((s.id = m.space) AND (NOT m.global))), ''::text) AS pool,
    m.period_start,
    m.period_end
   FROM sluice.moved_periods m;
CREATE VIEW sluice.indexed_crossings WITH (security_barrier='true') AS
 SELECT NULLIF(x.pool, ''::text) AS pool,
    l.namespace,
    l.policy,
    l.name AS limit_name,
    (encode(uuid_send(x.counter), 'hex'::text) COLLATE "C") AS client,
    c.key,
    x.starts AS period_start,
    x.ends AS period_end,
    x.quota,
    x.percent,
    x.tokens,
    x.crossed_at
   FROM ((( SELECT x_1.counter,
            x_1.period_start,
            x_1.quota,
            x_1.percent,
            x_1.pool,
            x_1.limit_id,
            x_1.period_end,
            x_1.tokens,
            x_1.crossed_at,
            x_1.key_due,
            x_1.period_start AS starts,
            x_1.period_end AS ends
           FROM sluice.crossing_rows x_1
          WHERE (NOT (EXISTS ( SELECT
                   FROM sluice.pool_periods m
                  WHERE ((m.counter = x_1.counter) AND (tstzrange(m.period_start, m.period_end) @> x_1.crossed_at) AND ((m.pool = x_1.pool) IS TRUE)))))
        UNION ALL
         SELECT x_1.counter,
            x_1.period_start,
            x_1.quota,
            x_1.percent,
            x_1.pool,
            x_1.limit_id,
            x_1.period_end,
            x_1.tokens,
            x_1.crossed_at,
            x_1.key_due,
            m.period_start,
            m.period_end
           FROM (sluice.crossing_rows x_1
             JOIN sluice.pool_periods m ON ((m.counter = x_1.counter)))
          WHERE ((x_1.crossed_at >= m.period_start) AND (x_1.crossed_at < m.period_end) AND ((m.pool = x_1.pool) IS TRUE) AND (NOT (EXISTS ( SELECT
                   FROM sluice.crossing_rows earlier
                  WHERE (((earlier.counter = x_1.counter) AND (earlier.pool = x_1.pool) AND (earlier.quota = x_1.quota) AND (earlier.percent = x_1.percent)) AND (ROW(earlier.crossed_at, earlier.period_start) < ROW(x_1.crossed_at, x_1.period_start)) AND (earlier.crossed_at >= m.period_start))
                 OFFSET 0))))) x
     JOIN sluice.limits l ON ((l.id = x.limit_id)))
     LEFT JOIN sluice.clients c ON ((c.counter = x.counter)))
  WHERE (((c.key IS NOT NULL) OR (x.key_due IS NULL) OR (x.key_due <= now())) AND (( SELECT caller.has_all
           FROM sluice.caller) OR (l.namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[]))) AND (NOT (EXISTS ( SELECT
           FROM sluice.overlapping_clients o
          WHERE ((o.counter = x.counter) AND (EXISTS ( SELECT
                   FROM sluice.crossing_rows earlier
                  WHERE (((earlier.counter = o.counter) AND (earlier.pool = x.pool) AND (earlier.quota = x.quota) AND (earlier.percent = x.percent)) AND (ROW(earlier.crossed_at, earlier.period_start) < ROW(x.crossed_at, x.period_start)) AND (earlier.period_end > x.crossed_at))
                 OFFSET 0)))))));
CREATE VIEW sluice.own_crossings WITH (security_barrier='true') AS
 SELECT indexed_crossings.pool,
    indexed_crossings.namespace,
    indexed_crossings.policy,
    indexed_crossings.limit_name,
    indexed_crossings.client,
    indexed_crossings.key,
    indexed_crossings.period_start,
    indexed_crossings.period_end,
    indexed_crossings.quota,
    indexed_crossings.percent,
    indexed_crossings.tokens,
    indexed_crossings.crossed_at
   FROM sluice.indexed_crossings
 OFFSET 0;
CREATE VIEW sluice.crossings WITH (security_barrier='true') AS
 SELECT halves.pool,
    halves.namespace,
    halves.policy,
    halves.limit_name,
    halves.client,
    halves.key,
    halves.period_start,
    halves.period_end,
    halves.quota,
    halves.percent,
    halves.tokens,
    halves.crossed_at
   FROM ( SELECT true AS indexed,
            indexed_crossings.pool,
            indexed_crossings.namespace,
            indexed_crossings.policy,
            indexed_crossings.limit_name,
            indexed_crossings.client,
            indexed_crossings.key,
            indexed_crossings.period_start,
            indexed_crossings.period_end,
            indexed_crossings.quota,
            indexed_crossings.percent,
            indexed_crossings.tokens,
            indexed_crossings.crossed_at
           FROM sluice.indexed_crossings
        UNION ALL
         SELECT false,
            own_crossings.pool,
            own_crossings.namespace,
            own_crossings.policy,
            own_crossings.limit_name,
            own_crossings.client,
            own_crossings.key,
            own_crossings.period_start,
            own_crossings.period_end,
            own_crossings.quota,
            own_crossings.percent,
            own_crossings.tokens,
            own_crossings.crossed_at
           FROM sluice.own_crossings) halves
  WHERE (halves.indexed = sluice.may_see_plans());
CREATE FUNCTION sluice.crossings_at(at timestamp with time zone) RETURNS SETOF sluice.crossings
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    SET debug_print_plan TO 'off'
    AS $$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_crossings WHERE period_start <= at AND period_end > at;
END $$;
CREATE FUNCTION sluice.crossings_since(since timestamp with time zone) RETURNS SETOF sluice.crossings
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    SET debug_print_plan TO 'off'
    AS $$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_crossings WHERE crossed_at >= since;
END $$;
CREATE FUNCTION sluice.delete_expired(at timestamp with time zone, max_rows integer) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    ended_before timestamptz;
BEGIN
    at := least(at, clock_timestamp());
    ended_before := at - (SELECT max(retention) FROM sluice.enforcers WHERE seen_at > at - interval '168 hours');
    -- Package tablesync relies on this time, see its maxGap.
    DELETE FROM sluice.table_rows WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.table_rows WHERE fields IS NULL AND changed_at < at - interval '24 hours'
        LIMIT max_rows FOR UPDATE SKIP LOCKED));
    DELETE FROM sluice.crossing_rows WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.crossing_rows WHERE period_end < ended_before LIMIT max_rows FOR UPDATE SKIP LOCKED));
    DELETE FROM sluice.wanted_tables WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.wanted_tables WHERE wanted_at < at - interval '1 hour' FOR UPDATE SKIP LOCKED));
END $$;
CREATE FUNCTION sluice.delete_old_denials(at timestamp with time zone, max_rows integer) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    ended_before timestamptz;
BEGIN
    at := least(at, clock_timestamp());
    ended_before := at - least(interval '720 hours', (SELECT max(retention) FROM sluice.enforcers WHERE seen_at > at - interval '168 hours'));
    DELETE FROM sluice.denial_rows WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.denial_rows WHERE last_at < ended_before LIMIT max_rows FOR UPDATE SKIP LOCKED));
END $$;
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
CREATE TABLE sluice.denial_rows (
    id bigint NOT NULL,
    denied bigint NOT NULL,
    first_at timestamp with time zone NOT NULL,
    last_at timestamp with time zone NOT NULL,
    retry_at timestamp with time zone,
    shadow boolean NOT NULL,
    pool text NOT NULL,
    enforcer text NOT NULL,
    namespace text,
    policy text,
    limit_name text,
    reason text NOT NULL,
    hashes text[],
    key text,
    rate text,
    request_id text,
    trace_id text
);
CREATE VIEW sluice.indexed_denials WITH (security_barrier='true') AS
 SELECT denial_rows.pool,
    denial_rows.namespace,
    denial_rows.policy,
    denial_rows.limit_name,
    denial_rows.hashes,
    denial_rows.key,
    denial_rows.reason,
    denial_rows.shadow,
    denial_rows.rate,
    denial_rows.denied,
    denial_rows.first_at,
    denial_rows.last_at,
    denial_rows.retry_at,
        CASE
            WHEN (denial_rows.namespace IS NOT NULL) THEN denial_rows.request_id
            ELSE NULL::text
        END AS request_id,
        CASE
            WHEN (denial_rows.namespace IS NOT NULL) THEN denial_rows.trace_id
            ELSE NULL::text
        END AS trace_id,
    denial_rows.enforcer
   FROM sluice.denial_rows
  WHERE ((denial_rows.namespace IS NULL) OR ( SELECT caller.has_all
           FROM sluice.caller) OR (denial_rows.namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[])));
CREATE VIEW sluice.own_denials WITH (security_barrier='true') AS
 SELECT indexed_denials.pool,
    indexed_denials.namespace,
    indexed_denials.policy,
    indexed_denials.limit_name,
    indexed_denials.hashes,
    indexed_denials.key,
    indexed_denials.reason,
    indexed_denials.shadow,
    indexed_denials.rate,
    indexed_denials.denied,
    indexed_denials.first_at,
    indexed_denials.last_at,
    indexed_denials.retry_at,
    indexed_denials.request_id,
    indexed_denials.trace_id,
    indexed_denials.enforcer
   FROM sluice.indexed_denials
 OFFSET 0;
CREATE VIEW sluice.denials WITH (security_barrier='true') AS
 SELECT halves.pool,
    halves.namespace,
    halves.policy,
    halves.limit_name,
    halves.hashes,
    halves.key,
    halves.reason,
    halves.shadow,
    halves.rate,
    halves.denied,
    halves.first_at,
    halves.last_at,
    halves.retry_at,
    halves.request_id,
    halves.trace_id,
    halves.enforcer
   FROM ( SELECT true AS indexed,
            indexed_denials.pool,
            indexed_denials.namespace,
            indexed_denials.policy,
            indexed_denials.limit_name,
            indexed_denials.hashes,
            indexed_denials.key,
            indexed_denials.reason,
            indexed_denials.shadow,
            indexed_denials.rate,
            indexed_denials.denied,
            indexed_denials.first_at,
            indexed_denials.last_at,
            indexed_denials.retry_at,
            indexed_denials.request_id,
            indexed_denials.trace_id,
            indexed_denials.enforcer
           FROM sluice.indexed_denials
        UNION ALL
         SELECT false,
            own_denials.pool,
            own_denials.namespace,
            own_denials.policy,
            own_denials.limit_name,
            own_denials.hashes,
            own_denials.key,
            own_denials.reason,
            own_denials.shadow,
            own_denials.rate,
            own_denials.denied,
            own_denials.first_at,
            own_denials.last_at,
            own_denials.retry_at,
            own_denials.request_id,
            own_denials.trace_id,
            own_denials.enforcer
           FROM sluice.own_denials) halves
  WHERE (halves.indexed = sluice.may_see_plans());
CREATE FUNCTION sluice.denials_since(since timestamp with time zone) RETURNS SETOF sluice.denials
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    SET debug_print_plan TO 'off'
    AS $$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_denials WHERE last_at >= since;
END $$;
CREATE FUNCTION sluice.get_row(namespace text, table_name text, key text) RETURNS jsonb
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$
    SELECT jsonb_object(r.fields) FROM sluice.table_rows r
    WHERE r.key = (SELECT $3) AND r.table_id = (SELECT h.id FROM sluice.own_heads h WHERE (h.namespace, h.name) = ($1, $2))
$_$;
CREATE FUNCTION sluice.is_value(text) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $_$
    SELECT $1 OPERATOR(pg_catalog.<>) ALL (ARRAY['', '0', E'\\N', 'NULL', 'null', 'None', 'NaN', '#N/A'])
$_$;
CREATE FUNCTION sluice.key_hash(part text) RETURNS text
    LANGUAGE sql STABLE STRICT
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE WHEN part = '' THEN '(empty)' ELSE '#' || left(encode(sha256(convert_to(part, 'UTF8')), 'hex'), 16) END
$$;
CREATE TABLE sluice.totals (
    counter uuid NOT NULL,
    period_end timestamp with time zone NOT NULL,
    period_start timestamp with time zone NOT NULL,
    space bigint NOT NULL,
    limit_id bigint NOT NULL,
    day integer NOT NULL,
    global boolean NOT NULL,
    tokens numeric NOT NULL,
    since bigint
)
WITH (autovacuum_analyze_scale_factor='0.01');
CREATE VIEW sluice.own_periods AS
 SELECT records.counter,
    records.spaces[1] AS space,
    records.limit_id,
    records.global,
    records.period_start,
    records.period_end,
    records.since
   FROM sluice.records
  WHERE (records.period_start IS NOT NULL)
UNION ALL
 SELECT totals.counter,
    totals.space,
    totals.limit_id,
    totals.global,
    totals.period_start,
    totals.period_end,
    COALESCE(totals.since, (GREATEST(((totals.day)::bigint * 86400), (EXTRACT(epoch FROM totals.period_start))::bigint) * 1000000000)) AS since
   FROM sluice.totals;
CREATE FUNCTION sluice.move_period(use sluice.own_periods) RETURNS void
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION sluice.move_periods(counters uuid[], deadline timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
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
CREATE FUNCTION sluice.note_file_end(namespace text, table_name text, within_line boolean) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    table_id integer := sluice.open_table(namespace, table_name);
    before boolean := (SELECT ended_within_line FROM sluice.table_heads WHERE id = table_id);
BEGIN
    UPDATE sluice.table_heads SET ended_within_line = within_line WHERE id = table_id;
    RETURN before;
END $$;
CREATE FUNCTION sluice.note_overlaps(counters uuid[], spaces bigint[], starts timestamp with time zone[], ends timestamp with time zone[]) RETURNS uuid[]
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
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
CREATE FUNCTION sluice.open_table(namespace text, table_name text) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
#variable_conflict use_column
DECLARE
    caller sluice.caller;
    head sluice.table_heads;
BEGIN
    IF (namespace ~ '^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$' AND table_name ~ '^[a-z0-9]([-a-z0-9_]{0,61}[a-z0-9])?$') IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = format(
            'no policy can read the table %L of the namespace %L: write the policy''s namespace and its spec.table.name, in lower case',
            table_name, namespace);
    END IF;
    SELECT * INTO STRICT caller FROM sluice.caller;
    IF NOT (caller.has_all OR namespace = ANY (caller.namespaces)) THEN
        RAISE insufficient_privilege USING MESSAGE = format(
            'the role %I is not bound to the namespace %s: ask an administrator to run SELECT sluice.bind_role(%1$L, %2$L)', caller.role, namespace);
    END IF;
    SELECT * INTO head FROM sluice.table_heads h WHERE (h.namespace, h.name) = (open_table.namespace, table_name);
    IF head.tx = pg_current_xact_id() AND head.written_at = now() THEN
        RETURN head.id; -- an update for each row would make a long transaction quadratic
    END IF;
    INSERT INTO sluice.table_locks VALUES (open_table.namespace)
    ON CONFLICT (namespace) DO UPDATE SET namespace = excluded.namespace WHERE false; -- locks the row without changing it
    UPDATE sluice.table_heads h SET written_at = now(), tx = pg_current_xact_id()
    WHERE (h.namespace, h.name) = (open_table.namespace, table_name) RETURNING * INTO head;
    IF NOT FOUND THEN
        INSERT INTO sluice.table_heads (namespace, name, written_at, tx)
        VALUES (open_table.namespace, table_name, now(), pg_current_xact_id()) RETURNING * INTO head;
    END IF;
    IF NOT EXISTS (SELECT FROM sluice.wanted_tables w WHERE (w.namespace, w.name) = (head.namespace, head.name)) THEN
        RAISE NOTICE 'no policy reads the table %/% yet: if one should, compare the names in sluice.tables', namespace, table_name;
    END IF;
    RETURN head.id;
END $_$;
CREATE FUNCTION sluice.put_row(namespace text, table_name text, key text, data jsonb) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    PERFORM sluice.write_rows(namespace, table_name, ARRAY[key], ARRAY[data], true);
END $$;
CREATE FUNCTION sluice.replace_rows(namespace text, table_name text, force boolean DEFAULT false, OUT added bigint, OUT changed bigint, OUT deleted bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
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
CREATE FUNCTION sluice.separate_periods() RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    AS $$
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
    INSERT INTO sluice.totals (counter, period_end, period_start, day, space, limit_id, global, tokens, since)
    SELECT counter, period_end, period_start, day, space, min(limit_id), bool_or(global), sum(tokens), min(since)
    FROM sluice.unsummed WHERE row_id = ANY (ARRAY(SELECT row_id FROM locked))
    GROUP BY counter, period_end, period_start, day, space;
END $$;
CREATE FUNCTION sluice.time_in(period_start timestamp with time zone, period_end timestamp with time zone, since bigint) RETURNS timestamp with time zone
    LANGUAGE sql STABLE
    AS $_$
    SELECT least($2 - interval '1 microsecond', greatest($1, timestamptz 'epoch' + interval '1 microsecond' * ($3 / 1000)))
$_$;
CREATE FUNCTION sluice.unbind_role(role name, namespace text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    privilege text;
BEGIN
    DELETE FROM sluice.role_bindings b WHERE (b.role, b.namespace) = (unbind_role.role, unbind_role.namespace);
    IF NOT FOUND THEN
        RAISE undefined_object USING MESSAGE = format('the role %L is not bound to the namespace %L: see sluice.role_bindings', role, namespace);
    END IF;
    IF EXISTS (SELECT FROM sluice.role_bindings b WHERE b.role = unbind_role.role) OR NOT EXISTS (SELECT FROM pg_roles WHERE rolname = role)
        OR role = (SELECT pg_get_userbyid(relowner) FROM pg_class WHERE oid = 'sluice.role_bindings'::regclass) THEN
        RETURN;
    END IF;
    FOR privilege IN SELECT sluice.bound_privileges() LOOP
        EXECUTE format('REVOKE %s FROM %I', privilege, role);
    END LOOP;
    IF NOT has_table_privilege(role, 'sluice.usage', 'SELECT') THEN
        EXECUTE format('REVOKE USAGE ON SCHEMA sluice FROM %I', role);
    END IF;
END $$;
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
CREATE VIEW sluice.timed_records AS
 SELECT u.counter,
    u.space,
    u.limit_id,
    u.global,
    u.period_start,
    u.period_end,
    u.tokens,
    LEAST((u.period_end - '00:00:00.000001'::interval), GREATEST(u.period_start, ('1970-01-01 00:00:00+00'::timestamp with time zone + ('00:00:00.000001'::interval * (( SELECT (min(r.since) / 1000)
           FROM sluice.records r
          WHERE ((r.counter = u.counter) AND (NOT ((((r.spaces[1] IS DISTINCT FROM u.space) OR (r.period_start IS DISTINCT FROM u.period_start)) OR (r.period_end IS DISTINCT FROM u.period_end)) OR (((r.slice_end - 1) / '86400000000000'::bigint) IS DISTINCT FROM u.day))))))::double precision)))) AS used_at
   FROM sluice.unsummed u;
CREATE VIEW sluice.timed_totals AS
 SELECT totals.ctid AS row_id,
    totals.counter,
    totals.space,
    totals.limit_id,
    totals.global,
    totals.period_start,
    totals.period_end,
    totals.tokens,
    LEAST((totals.period_end - '00:00:00.000001'::interval), GREATEST(totals.period_start, ('1970-01-01 00:00:00+00'::timestamp with time zone + ('00:00:00.000001'::interval * (COALESCE((totals.since / 1000), ((totals.day)::bigint * '86400000000'::bigint)))::double precision)))) AS used_at
   FROM sluice.totals;
CREATE VIEW sluice.usage_parts AS
 SELECT s.pool,
    p.namespace,
    p.policy,
    p.limit_name,
    p.client,
    p.key,
    p.period_start,
    p.period_end,
    p.tokens
   FROM (( SELECT u.space,
            u.global,
            l.namespace,
            l.policy,
            l.name AS limit_name,
            (encode(uuid_send(u.counter), 'hex'::text) COLLATE "C") AS client,
            c.key,
            u.period_start,
            u.period_end,
            u.tokens
           FROM ((sluice.timed_records u
             LEFT JOIN sluice.limits l ON ((l.id = u.limit_id)))
             LEFT JOIN sluice.clients c ON ((c.counter = u.counter)))
          WHERE (NOT (EXISTS ( SELECT
                   FROM sluice.moved_periods m
                  WHERE (((m.counter = u.counter) AND (m.space = u.space)) AND (tstzrange(m.period_start, m.period_end) @> u.used_at)))))
        UNION ALL
         SELECT u.space,
            u.global,
            l.namespace,
            l.policy,
            l.name,
            (encode(uuid_send(u.counter), 'hex'::text) COLLATE "C") AS encode,
            c.key,
            u.period_start,
            u.period_end,
            u.tokens
           FROM ((sluice.timed_totals u
             LEFT JOIN sluice.limits l ON ((l.id = u.limit_id)))
             LEFT JOIN sluice.clients c ON ((c.counter = u.counter)))
          WHERE (NOT (EXISTS ( SELECT
                   FROM sluice.moved_periods m
                  WHERE (((m.counter = u.counter) AND (m.space = u.space)) AND (tstzrange(m.period_start, m.period_end) @> u.used_at)))))
        UNION ALL
         SELECT m.space,
            m.global,
            l.namespace,
            l.policy,
            l.name,
            (encode(uuid_send(m.counter), 'hex'::text) COLLATE "C") AS encode,
            c.key,
            m.period_start,
            m.period_end,
            ( SELECT COALESCE(sum(u.tokens), (0)::numeric) AS "coalesce"
                   FROM ( SELECT u_1.tokens,
                            u_1.used_at
                           FROM sluice.timed_records u_1
                          WHERE ((u_1.counter = m.counter) AND (u_1.space = m.space))
                        UNION ALL
                         SELECT u_1.tokens,
                            u_1.used_at
                           FROM sluice.timed_totals u_1
                          WHERE (((u_1.counter = m.counter) AND (u_1.space = m.space)) AND (u_1.period_end > m.period_start))) u
                  WHERE (tstzrange(m.period_start, m.period_end) @> u.used_at)) AS "coalesce"
           FROM ((sluice.moved_periods m
             LEFT JOIN sluice.limits l ON ((l.id = m.limit_id)))
             LEFT JOIN sluice.clients c ON ((c.counter = m.counter)))) p
     LEFT JOIN sluice.spaces s ON (((s.id = p.space) AND (NOT p.global))));
CREATE VIEW sluice.usage AS
 SELECT usage_parts.pool,
    usage_parts.namespace,
    usage_parts.policy,
    usage_parts.limit_name,
    usage_parts.client,
    usage_parts.key,
    usage_parts.period_start,
    usage_parts.period_end,
    sum(usage_parts.tokens) AS tokens
   FROM sluice.usage_parts
  GROUP BY usage_parts.client, usage_parts.period_start, usage_parts.period_end, usage_parts.pool, usage_parts.namespace, usage_parts.policy, usage_parts.limit_name, usage_parts.key
 HAVING (sum(usage_parts.tokens) <> (0)::numeric);
CREATE VIEW sluice.indexed_usage WITH (security_barrier='true') AS
 SELECT usage.pool,
    usage.namespace,
    usage.policy,
    usage.limit_name,
    usage.client,
    usage.key,
    usage.period_start,
    usage.period_end,
    usage.tokens
   FROM sluice.usage
  WHERE (( SELECT caller.has_all
           FROM sluice.caller) OR (usage.namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[])));
CREATE VIEW sluice.own_usage_parts WITH (security_barrier='true') AS
 SELECT usage_parts.pool,
    usage_parts.namespace,
    usage_parts.policy,
    usage_parts.limit_name,
    usage_parts.client,
    usage_parts.period_start,
    usage_parts.period_end,
    usage_parts.tokens
   FROM sluice.usage_parts
  WHERE (( SELECT caller.has_all
           FROM sluice.caller) OR (usage_parts.namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[])))
 OFFSET 0;
CREATE VIEW sluice.own_usage WITH (security_barrier='true') AS
 SELECT u.pool,
    u.namespace,
    u.policy,
    u.limit_name,
    u.client,
    ( SELECT c.key
           FROM sluice.clients c
          WHERE (c.counter = (u.client)::uuid)) AS key,
    u.period_start,
    u.period_end,
    sum(u.tokens) AS tokens
   FROM sluice.own_usage_parts u
  GROUP BY u.client, u.period_start, u.period_end, u.pool, u.namespace, u.policy, u.limit_name
 HAVING (sum(u.tokens) <> (0)::numeric);
CREATE VIEW sluice.namespace_usage WITH (security_barrier='true') AS
 SELECT halves.pool,
    halves.namespace,
    halves.policy,
    halves.limit_name,
    halves.client,
    halves.key,
    halves.period_start,
    halves.period_end,
    halves.tokens
   FROM ( SELECT true AS indexed,
            indexed_usage.pool,
            indexed_usage.namespace,
            indexed_usage.policy,
            indexed_usage.limit_name,
            indexed_usage.client,
            indexed_usage.key,
            indexed_usage.period_start,
            indexed_usage.period_end,
            indexed_usage.tokens
           FROM sluice.indexed_usage
        UNION ALL
         SELECT false,
            own_usage.pool,
            own_usage.namespace,
            own_usage.policy,
            own_usage.limit_name,
            own_usage.client,
            own_usage.key,
            own_usage.period_start,
            own_usage.period_end,
            own_usage.tokens
           FROM sluice.own_usage) halves
  WHERE (halves.indexed = sluice.may_see_plans());
CREATE FUNCTION sluice.usage_at(at timestamp with time zone) RETURNS SETOF sluice.namespace_usage
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    SET debug_print_plan TO 'off'
    AS $$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_usage WHERE period_start <= at AND period_end > at;
END $$;
CREATE FUNCTION sluice.usage_by_day(since date, until date) RETURNS TABLE(pool text, namespace text, policy text, limit_name text, client text, key text[], day date, tokens numeric)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    SET debug_print_plan TO 'off'
    AS $$
DECLARE
    -- In days since 1970. An infinite date cannot be subtracted.
    first_day CONSTANT integer := CASE since WHEN '-infinity' THEN 0 WHEN 'infinity' THEN 2147483647 ELSE since - date 'epoch' END;
    end_day CONSTANT integer := CASE until WHEN '-infinity' THEN 0 WHEN 'infinity' THEN 2147483647 ELSE until - date 'epoch' END;
BEGIN
    RETURN QUERY
    SELECT s.pool, l.namespace, l.policy, l.name, encode(uuid_send(u.counter), 'hex'), c.key, date 'epoch' + u.day, sum(u.tokens)
    FROM (
        SELECT r.counter, r.space, r.global, r.limit_id, r.day, r.tokens FROM sluice.unsummed r
        UNION ALL
        SELECT t.counter, t.space, t.global, t.limit_id, t.day, t.tokens FROM sluice.totals t) u
    LEFT JOIN sluice.spaces s ON s.id = u.space AND NOT u.global
    LEFT JOIN sluice.limits l ON l.id = u.limit_id
    LEFT JOIN sluice.clients c ON c.counter = u.counter
    WHERE u.day >= first_day AND u.day < end_day
      AND ((SELECT has_all FROM sluice.caller) OR l.namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]))
    GROUP BY u.counter, u.day, s.pool, l.namespace, l.policy, l.name, c.key
    HAVING sum(u.tokens) <> 0;
END $$;
CREATE FUNCTION sluice.usage_of(client text) RETURNS SETOF sluice.namespace_usage
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    SET debug_print_plan TO 'off'
    AS $_$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_usage u WHERE u.client = $1;
END $_$;
CREATE FUNCTION sluice.write_rows(namespace text, table_name text, keys text[], data jsonb[], is_put_row boolean, OUT added bigint, OUT changed bigint, OUT deleted bigint, OUT skipped bigint) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    id integer := sluice.open_table(namespace, table_name);
BEGIN
    WITH given AS MATERIALIZED (
        SELECT g.key, sluice.checked_fields(g.key, g.data, ARRAY(
            SELECT unnest(ARRAY[e.key, e.value]) FROM jsonb_each_text(CASE WHEN jsonb_typeof(g.data) = 'object' THEN g.data END) e
            WHERE e.value IS NOT NULL)) AS fields
        FROM unnest(keys, data) g (key, data)
    ), different AS MATERIALIZED (
        SELECT g.key, g.fields, stored.fields IS NOT NULL AS existed, NOT is_put_row AND stored.is_newer IS TRUE AS skip
        FROM given g LEFT JOIN LATERAL (
            -- This form allows only a lookup by primary key, whatever the statistics say.
            SELECT r.fields, r.by_put_row AND r.changed_at > now() AND r.tx <> pg_current_xact_id() AS is_newer
            FROM sluice.table_rows r WHERE r.key = g.key AND r.table_id + 0 = id OFFSET 0) stored ON true
        WHERE is_put_row OR g.fields IS DISTINCT FROM stored.fields
    ), written AS (
        INSERT INTO sluice.table_rows (tx, changed_at, table_id, by_put_row, key, fields)
        SELECT pg_current_xact_id(), clock_timestamp(), id, is_put_row, key, fields FROM different WHERE NOT skip
        ON CONFLICT (key, table_id) DO UPDATE
        SET (tx, changed_at, by_put_row, fields) = (excluded.tx, excluded.changed_at, excluded.by_put_row, excluded.fields)
    )
    SELECT count(*) FILTER (WHERE NOT skip AND fields IS NOT NULL AND NOT existed),
           count(*) FILTER (WHERE NOT skip AND fields IS NOT NULL AND existed),
           count(*) FILTER (WHERE NOT skip AND fields IS NULL AND existed),
           count(*) FILTER (WHERE skip)
    INTO added, changed, deleted, skipped FROM different;
END $$;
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
CREATE TABLE sluice.table_heads (
    id integer NOT NULL,
    namespace text NOT NULL,
    name text NOT NULL,
    written_at timestamp with time zone NOT NULL,
    tx xid8 NOT NULL,
    ended_within_line boolean
)
WITH (fillfactor='20');
CREATE TABLE sluice.table_rows (
    tx xid8 NOT NULL,
    changed_at timestamp with time zone NOT NULL,
    table_id integer NOT NULL,
    by_put_row boolean NOT NULL,
    key text NOT NULL COLLATE pg_catalog."C",
    fields text[]
)
WITH (autovacuum_vacuum_scale_factor='0.05');
CREATE VIEW sluice.indexed_rows WITH (security_barrier='true') AS
 SELECT h.namespace,
    h.name AS table_name,
    r.key,
    jsonb_object(r.fields) AS data,
    r.changed_at
   FROM (sluice.table_heads h
     JOIN sluice.table_rows r ON ((r.table_id = h.id)))
  WHERE ((r.fields IS NOT NULL) AND (( SELECT caller.has_all
           FROM sluice.caller) OR (h.namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[]))));
CREATE VIEW sluice.moved_crossings AS
 SELECT x.counter,
    x.period_start,
    x.quota,
    x.percent,
    x.pool,
    x.limit_id,
    x.period_end,
    x.tokens,
    x.crossed_at,
    x.key_due,
    m.period_start AS moved_start,
    m.period_end AS moved_end
   FROM (sluice.crossing_rows x
     LEFT JOIN LATERAL ( SELECT m_1.period_start,
            m_1.period_end
           FROM (sluice.moved_periods m_1
             LEFT JOIN sluice.spaces s ON (((s.id = m_1.space) AND (NOT m_1.global))))
          WHERE ((m_1.counter = x.counter) AND (COALESCE(s.pool, ''::text) = x.pool) AND (tstzrange(m_1.period_start, m_1.period_end) @> x.crossed_at))
         LIMIT 1) m ON (true));
CREATE TABLE sluice.overlap_search (
    counter uuid NOT NULL
);
ALTER TABLE ONLY sluice.overlap_search REPLICA IDENTITY FULL;
CREATE VIEW sluice.own_heads WITH (security_barrier='true') AS
 SELECT table_heads.id,
    table_heads.namespace,
    table_heads.name,
    table_heads.written_at
   FROM sluice.table_heads
  WHERE (( SELECT caller.has_all
           FROM sluice.caller) OR (table_heads.namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[])))
 OFFSET 0;
CREATE VIEW sluice.own_limits WITH (security_barrier='true') AS
 SELECT limits.id,
    limits.namespace,
    limits.policy,
    limits.name
   FROM sluice.limits
  WHERE (( SELECT caller.has_all
           FROM sluice.caller) OR (limits.namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[])))
 OFFSET 0;
CREATE VIEW sluice.own_rows WITH (security_barrier='true') AS
 SELECT h.namespace,
    h.name AS table_name,
    r.key,
    jsonb_object(r.fields) AS data,
    r.changed_at
   FROM sluice.own_heads h,
    LATERAL ( SELECT (table_rows.key || ''::text) AS key,
            table_rows.fields,
            (table_rows.changed_at + '00:00:00'::interval) AS changed_at
           FROM sluice.table_rows
          WHERE ((table_rows.table_id = h.id) AND (table_rows.fields IS NOT NULL))
         OFFSET 0) r;
CREATE TABLE sluice.wanted_tables (
    namespace text NOT NULL,
    name text NOT NULL,
    wanted_at timestamp with time zone NOT NULL
)
WITH (fillfactor='20');
CREATE VIEW sluice.own_wanted_tables WITH (security_barrier='true') AS
 SELECT wanted_tables.namespace,
    wanted_tables.name,
    wanted_tables.wanted_at
   FROM sluice.wanted_tables
  WHERE (( SELECT caller.has_all
           FROM sluice.caller) OR (wanted_tables.namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[])))
 OFFSET 0;
CREATE TABLE sluice.table_readers (
    namespace text NOT NULL,
    name text NOT NULL,
    pool text NOT NULL,
    columns text[] NOT NULL,
    numbers text[] NOT NULL,
    days text[] NOT NULL,
    dates text[] NOT NULL,
    max_bytes bigint NOT NULL,
    wanted_at timestamp with time zone NOT NULL,
    credits text[] DEFAULT '{}'::text[] NOT NULL
)
WITH (fillfactor='20');
CREATE VIEW sluice.own_table_readers WITH (security_barrier='true') AS
 SELECT r.namespace,
    r.name,
    r.pool,
    r.columns,
    r.numbers,
    r.days,
    r.dates,
    r.max_bytes,
    r.wanted_at,
    r.credits
   FROM (sluice.table_readers r
     JOIN sluice.own_wanted_tables w USING (namespace, name))
  WHERE (r.wanted_at > (w.wanted_at - '01:00:00'::interval))
 OFFSET 0;
CREATE VIEW sluice.rows WITH (security_barrier='true') AS
 SELECT halves.namespace,
    halves.table_name,
    halves.key,
    halves.data,
    halves.changed_at
   FROM ( SELECT true AS indexed,
            indexed_rows.namespace,
            indexed_rows.table_name,
            indexed_rows.key,
            indexed_rows.data,
            indexed_rows.changed_at
           FROM sluice.indexed_rows
        UNION ALL
         SELECT false,
            own_rows.namespace,
            own_rows.table_name,
            own_rows.key,
            own_rows.data,
            own_rows.changed_at
           FROM sluice.own_rows) halves
  WHERE (halves.indexed = sluice.may_see_plans());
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
ALTER TABLE sluice.table_heads ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME sluice.table_heads_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE sluice.table_locks (
    namespace text NOT NULL
);
CREATE VIEW sluice.tables WITH (security_barrier='true') AS
 SELECT namespace,
    name AS table_name,
        CASE
            WHEN (h.id IS NOT NULL) THEN ( SELECT count(*) AS count
               FROM sluice.table_rows r
              WHERE ((r.table_id = h.id) AND (r.fields IS NOT NULL)))
            ELSE NULL::bigint
        END AS row_count,
    h.written_at,
    w.wanted_at
   FROM (sluice.own_heads h
     FULL JOIN sluice.own_wanted_tables w USING (namespace, name));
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
INSERT INTO sluice.cleanup VALUES (true, '2027-01-10 06:37:43.654386+00', '05fd0000-0000-0000-0000-000000000000', '2027-01-10 06:37:30.620379+00', '{}');
INSERT INTO sluice.clients VALUES ('0c2f6c72-4a87-9401-5667-eddc38b8dc76', '{/alice}', '2027-01-10 06:37:36.38035+00');
INSERT INTO sluice.clients VALUES ('8bc2708a-d128-1d56-dc45-89d98cc3dd21', '{/alice}', '2027-01-10 06:37:36.38035+00');
INSERT INTO sluice.clients VALUES ('d75c4d0d-172c-3c0c-2428-e3ecb7297ac5', '{/bob}', '2027-01-10 06:37:36.440067+00');
INSERT INTO sluice.enforcers VALUES ('eu', 'node-0', 8908018354036655488, 2493893024895902151, '2027-01-10 06:37:43.568864+00', true, 0, '9600:00:00', 1799563063568453006, 1799563063121133850, '\xffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff');
INSERT INTO sluice.enforcers VALUES ('us', 'node-1', -3509048046476185251, 3853721711375844510, '2027-01-10 06:37:43.576657+00', true, 0, '9600:00:00', 1799563063576501568, 1799563062436712211, '\xffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff');
INSERT INTO sluice.limits VALUES (-6967909909124020416, 'shop', 'pool', 'pool');
INSERT INTO sluice.limits VALUES (-1480683235172177821, 'shop', 'global', 'global');
INSERT INTO sluice.records VALUES ('0c2f6c72-4a87-9401-5667-eddc38b8dc76', 1799625600000000000, 1799563056289620104, -7997753626609664977, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 30, 1, '747', NULL, '{2108460857160052802}', true, '\x0000000118f95510b10f2088', '\x01820feb738e714eafa8630004e80704e80718f95510b10f2088009102457354d6bc2ff0fd9efac2b81c011e00');
INSERT INTO sluice.records VALUES ('8bc2708a-d128-1d56-dc45-89d98cc3dd21', 1799625600000000000, 1799563056239447538, -7997753626609664977, 0, -6967909909124020416, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 30, 1, NULL, NULL, '{8908018354036655488}', false, '\x0000000118f95510ae118df2', '\x01820f9f4d02daefbd07400004e80704e80718f95510ae118df2009102457354d6bc2f9cc88baac3b81c011e00');
INSERT INTO sluice.records VALUES ('0c2f6c72-4a87-9401-5667-eddc38b8dc76', 1799625600000000000, 1799563056313227352, 8475694685378328863, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 12, 1, '750', NULL, '{2108460857160052802}', true, '\x0000000118f95510b2775858', '\x01820feb738e714eafa8630004e80704e80718f95510b277585800759fb76902a4391fd09edde3c2b81c010c00');
INSERT INTO sluice.records VALUES ('8bc2708a-d128-1d56-dc45-89d98cc3dd21', 1799625600000000000, 1799563056262666459, 8475694685378328863, 0, -6967909909124020416, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 12, 1, NULL, NULL, '{-3509048046476185251}', false, '\x0000000118f95510af73d8db', '\x01820f9f4d02daefbd07400004e80704e80718f95510af73d8db00759fb76902a4391fca9cf993c3b81c010c00');
INSERT INTO sluice.records VALUES ('d75c4d0d-172c-3c0c-2428-e3ecb7297ac5', 1799625600000000000, 1799563056331835960, 8475694685378328863, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 5, 1, '750', NULL, '{2108460857160052802}', true, '\x0000000118f95510b3934a38', '\x01820feb738e714eafa8630004e80704e80718f95510b3934a3800759fb76902a4391f90d7fdd1c2b81c010500');
INSERT INTO sluice.records VALUES ('d75c4d0d-172c-3c0c-2428-e3ecb7297ac5', 0, 1799563059408219978, -6260299818927502463, 0, -1480683235172177821, '2028-01-02 01:11:00+00', 0, NULL, NULL, 0, 0, '760', NULL, '{2108460857160052802}', true, '\x00000000', '\x01800feb738e714eafa8630004e80704e80718f955116af12f4a00');
INSERT INTO sluice.records VALUES ('d75c4d0d-172c-3c0c-2428-e3ecb7297ac5', 1799625600000000000, 1799563059437398209, 8475694685378328863, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 1, 1, '760', NULL, '{2108460857160052802}', true, '\x0000000118f955116cae68c1', '\x01820feb738e714eafa8630004e80704e80718f955116cae68c100759fb76902a4391ffedca4c0abb81c010100');
INSERT INTO sluice.schema_version VALUES (true, 8, 1);
INSERT INTO sluice.shared_seed VALUES (true, '\x9b4e9855e3f925eb28ae10b8550399c3');
INSERT INTO sluice.spaces VALUES (8908018354036655488, 'eu', '\x9b4e9855e3f925eb28ae10b8550399c3', 1799563048520207567, '{-1480683235172177821,0,-1480683235172177821,-3833234023912037488}', '2027-01-10 06:37:28.612428+00', '2027-01-10 06:37:43.568864+00', '2028-01-02 01:11:00+00');
INSERT INTO sluice.spaces VALUES (-3509048046476185251, 'us', '\x9b4e9855e3f925eb28ae10b8550399c3', 1799563052257198688, '{-1480683235172177821,0,-1480683235172177821,-3833234023912037488}', '2027-01-10 06:37:32.428059+00', '2027-01-10 06:37:43.576657+00', '2028-01-02 01:11:00+00');
INSERT INTO sluice.table_heads OVERRIDING SYSTEM VALUE VALUES (1, 'shop', 'customers', '2027-01-10 06:37:39.499905+00', '761', false);
INSERT INTO sluice.table_locks VALUES ('shop');
INSERT INTO sluice.table_rows VALUES ('761', '2027-01-10 06:37:39.556479+00', 1, false, 'alice', '{key,alice,plan,gold}');
INSERT INTO sluice.volumes VALUES (5988178442760313677, 'eu', 'node-0', '1970-01-01 00:00:00+00', 0, 1, '2027-01-10 06:37:29.043341+00', NULL, '\x9b4e9855e3f925eb28ae10b8550399c3', 1799563048520207567, '{}', '\x56142e7f18f9550f0107e04d0000000000000000', 0);
INSERT INTO sluice.volumes VALUES (6167608551835975674, 'us', 'node-1', '1970-01-01 00:00:00+00', 0, 1, '2027-01-10 06:37:32.858676+00', NULL, '\x9b4e9855e3f925eb28ae10b8550399c3', 1799563052257198688, '{}', '\x16b33f7818f9550fe46c9d6e0000000000000000', 0);
SELECT pg_catalog.setval('sluice.table_heads_id_seq', 1, true);
ALTER TABLE ONLY sluice.cleanup
    ADD CONSTRAINT cleanup_pkey PRIMARY KEY (single);
ALTER TABLE ONLY sluice.clients
    ADD CONSTRAINT clients_pkey PRIMARY KEY (counter);
ALTER TABLE ONLY sluice.crossing_rows
    ADD CONSTRAINT crossing_rows_pkey PRIMARY KEY (counter, period_start, quota, percent, pool);
ALTER TABLE ONLY sluice.denial_rows
    ADD CONSTRAINT denial_rows_pkey PRIMARY KEY (id);
ALTER TABLE ONLY sluice.enforcers
    ADD CONSTRAINT enforcers_pkey PRIMARY KEY (pool, node);
ALTER TABLE ONLY sluice.limits
    ADD CONSTRAINT limits_pkey PRIMARY KEY (id);
ALTER TABLE ONLY sluice.moved_periods
    ADD CONSTRAINT moved_periods_pkey PRIMARY KEY (counter, space, period_start);
ALTER TABLE ONLY sluice.overlapping_clients
    ADD CONSTRAINT overlapping_clients_pkey PRIMARY KEY (counter, space);
ALTER TABLE ONLY sluice.records
    ADD CONSTRAINT records_pkey PRIMARY KEY (counter, slice_end, since, writer, hold);
ALTER TABLE ONLY sluice.role_bindings
    ADD CONSTRAINT role_bindings_pkey PRIMARY KEY (role, namespace);
ALTER TABLE ONLY sluice.schema_version
    ADD CONSTRAINT schema_version_pkey PRIMARY KEY (single);
ALTER TABLE ONLY sluice.shared_seed
    ADD CONSTRAINT shared_seed_pkey PRIMARY KEY (single);
ALTER TABLE ONLY sluice.spaces
    ADD CONSTRAINT spaces_pkey PRIMARY KEY (id);
ALTER TABLE ONLY sluice.table_heads
    ADD CONSTRAINT table_heads_namespace_name_key UNIQUE (namespace, name);
ALTER TABLE ONLY sluice.table_heads
    ADD CONSTRAINT table_heads_pkey PRIMARY KEY (id);
ALTER TABLE ONLY sluice.table_locks
    ADD CONSTRAINT table_locks_pkey PRIMARY KEY (namespace);
ALTER TABLE ONLY sluice.table_readers
    ADD CONSTRAINT table_readers_pkey PRIMARY KEY (namespace, name, pool);
ALTER TABLE ONLY sluice.table_rows
    ADD CONSTRAINT table_rows_pkey PRIMARY KEY (key, table_id);
ALTER TABLE ONLY sluice.totals
    ADD CONSTRAINT totals_pkey PRIMARY KEY (counter, period_end, day, period_start, space);
ALTER TABLE ONLY sluice.volume_values
    ADD CONSTRAINT volume_values_pkey PRIMARY KEY (volume, bucket, key);
ALTER TABLE ONLY sluice.volumes
    ADD CONSTRAINT volumes_pkey PRIMARY KEY (id);
ALTER TABLE ONLY sluice.wanted_tables
    ADD CONSTRAINT wanted_tables_pkey PRIMARY KEY (namespace, name);
CREATE INDEX clients_key_idx ON sluice.clients USING hash (key);
CREATE INDEX crossing_rows_counter_crossed_at_idx ON sluice.crossing_rows USING btree (counter, crossed_at);
CREATE INDEX crossing_rows_crossed_at_idx ON sluice.crossing_rows USING btree (crossed_at);
CREATE INDEX crossing_rows_period_end_idx ON sluice.crossing_rows USING btree (period_end);
CREATE INDEX denial_rows_last_at_idx ON sluice.denial_rows USING btree (last_at);
CREATE INDEX moved_periods_encode_idx ON sluice.moved_periods USING btree (encode(uuid_send(counter), 'hex'::text) COLLATE "C");
CREATE INDEX moved_periods_period_end_idx ON sluice.moved_periods USING btree (period_end);
CREATE INDEX records_counter_idx ON sluice.records USING btree (counter) WHERE (covers_from = 0);
CREATE INDEX records_encode_idx ON sluice.records USING btree (encode(uuid_send(counter), 'hex'::text) COLLATE "C") WHERE (period_start IS NOT NULL);
CREATE INDEX records_period_start_limit_id_idx ON sluice.records USING btree (period_start, limit_id) WHERE (period_start IS NOT NULL);
CREATE INDEX records_tx_idx ON sluice.records USING btree (tx) WHERE (tx IS NOT NULL);
CREATE INDEX table_rows_changed_at_idx ON sluice.table_rows USING btree (changed_at) WHERE (fields IS NULL);
CREATE INDEX table_rows_table_id_tx_idx ON sluice.table_rows USING btree (table_id, tx);
CREATE INDEX totals_encode_idx ON sluice.totals USING btree (encode(uuid_send(counter), 'hex'::text) COLLATE "C");
CREATE INDEX totals_period_start_limit_id_idx ON sluice.totals USING btree (period_start, limit_id);
CREATE INDEX totals_space_idx ON sluice.totals USING btree (space);
CREATE STATISTICS sluice.records_client ON (encode(uuid_send(counter), 'hex'::text) COLLATE "C") FROM sluice.records;
CREATE TRIGGER separate_periods AFTER INSERT ON sluice.records REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION sluice.after_records();
CREATE TRIGGER separate_periods AFTER INSERT ON sluice.totals REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION sluice.after_totals();
ALTER TABLE ONLY sluice.table_readers
    ADD CONSTRAINT table_readers_namespace_name_fkey FOREIGN KEY (namespace, name) REFERENCES sluice.wanted_tables(namespace, name) ON DELETE CASCADE;
ALTER TABLE ONLY sluice.volume_values
    ADD CONSTRAINT volume_values_volume_fkey FOREIGN KEY (volume) REFERENCES sluice.volumes(id) ON DELETE CASCADE;
