-- 2027-01-08T10:43:23Z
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
    VALUES ('SELECT ON sluice.namespace_usage, sluice.crossings, sluice.tables, sluice.rows, sluice.denials'),
           ('EXECUTE ON FUNCTION sluice.put_row, sluice.replace_rows, sluice.check_copy, sluice.open_table, sluice.write_rows')
$$;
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
CREATE FUNCTION sluice.key_hash(part text) RETURNS text
    LANGUAGE sql STABLE STRICT
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
    SELECT CASE WHEN part = '' THEN '(empty)' ELSE '#' || left(encode(sha256(convert_to(part, 'UTF8')), 'hex'), 16) END
$$;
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
CREATE VIEW sluice.crossings WITH (security_barrier='true') AS
 SELECT NULLIF(x.pool, ''::text) AS pool,
    l.namespace,
    l.policy,
    l.name AS limit_name,
    (encode(uuid_send(x.counter), 'hex'::text) COLLATE "C") AS client,
    c.key,
    x.period_start,
    x.period_end,
    x.quota,
    x.percent,
    x.tokens,
    x.crossed_at
   FROM ((sluice.crossing_rows x
     JOIN sluice.limits l ON ((l.id = x.limit_id)))
     LEFT JOIN sluice.clients c ON ((c.counter = x.counter)))
  WHERE (((c.key IS NOT NULL) OR (x.key_due IS NULL) OR (x.key_due <= now())) AND (( SELECT caller.has_all
           FROM sluice.caller) OR (l.namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[]))));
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
CREATE VIEW sluice.denials WITH (security_barrier='true') AS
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
CREATE VIEW sluice.namespace_usage WITH (security_barrier='true') AS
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
CREATE TABLE sluice.table_heads (
    id integer NOT NULL,
    namespace text NOT NULL,
    name text NOT NULL,
    written_at timestamp with time zone NOT NULL,
    tx xid8 NOT NULL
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
CREATE VIEW sluice.rows WITH (security_barrier='true') AS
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
CREATE TABLE sluice.wanted_tables (
    namespace text NOT NULL,
    name text NOT NULL,
    wanted_at timestamp with time zone NOT NULL
)
WITH (fillfactor='20');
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
   FROM (sluice.table_heads h
     FULL JOIN sluice.wanted_tables w USING (namespace, name))
  WHERE (( SELECT caller.has_all
           FROM sluice.caller) OR (namespace = ANY (( SELECT caller.namespaces
           FROM sluice.caller)::text[])));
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
INSERT INTO sluice.cleanup VALUES (true, '2027-01-08 10:43:23.6532+00', '05fd0000-0000-0000-0000-000000000000', '2027-01-08 10:43:10.635311+00', '{}');
INSERT INTO sluice.clients VALUES ('4875d12a-ea71-2ed4-45d5-938525179711', '{/alice}', '2027-01-08 10:43:15.880322+00');
INSERT INTO sluice.clients VALUES ('688f47d2-e8bf-f4b5-7eaf-bb126dd173c2', '{/alice}', '2027-01-08 10:43:15.880322+00');
INSERT INTO sluice.clients VALUES ('1e845bd2-98d2-a956-3a6a-e0711782cc00', '{/bob}', '2027-01-08 10:43:15.930036+00');
INSERT INTO sluice.enforcers VALUES ('eu', 'node-0', 6977187901908531513, 3829042001727355047, '2027-01-08 10:43:23.038384+00', true, 0, '9600:00:00', 1799405003038242238, 1799405002127150007, '\xffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff');
INSERT INTO sluice.enforcers VALUES ('us', 'node-1', 979816204197781148, 2421720654263701159, '2027-01-08 10:43:23.04183+00', true, 0, '9600:00:00', 1799405003040087540, 1799405001928682219, '\xffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff');
INSERT INTO sluice.limits VALUES (-6967909909124020416, 'shop', 'pool', 'pool');
INSERT INTO sluice.limits VALUES (-1480683235172177821, 'shop', 'global', 'global');
INSERT INTO sluice.records VALUES ('4875d12a-ea71-2ed4-45d5-938525179711', 1799452800000000000, 1799404995837272229, 2519907942782585905, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 30, 1, '926', NULL, '{4510392550560847203}', true, '\x0000000118f8c54f5ff1a0a5', '\x01820feb738e714eafa8630004e80704e80718f8c54f5ff1a0a50022f882ec443dcc31b6fd9ae2c8de15011e00');
INSERT INTO sluice.records VALUES ('688f47d2-e8bf-f4b5-7eaf-bb126dd173c2', 1799452800000000000, 1799404995801466432, 2519907942782585905, 0, -6967909909124020416, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 30, 1, NULL, NULL, '{6977187901908531513}', false, '\x0000000118f8c54f5dcf4640', '\x01820f9f4d02daefbd07400004e80704e80718f8c54f5dcf46400022f882ec443dcc3180e7ad84c9de15011e00');
INSERT INTO sluice.records VALUES ('1e845bd2-98d2-a956-3a6a-e0711782cc00', 1799452800000000000, 1799404995868467888, 6331574554793702143, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 5, 1, '928', NULL, '{4510392550560847203}', true, '\x0000000118f8c54f61cda2b0', '\x01820feb738e714eafa8630004e80704e80718f8c54f61cda2b00057de4582ef6172ffa0f5bac4c8de15010500');
INSERT INTO sluice.records VALUES ('4875d12a-ea71-2ed4-45d5-938525179711', 1799452800000000000, 1799404995855813550, 6331574554793702143, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 12, 1, '928', NULL, '{4510392550560847203}', true, '\x0000000118f8c54f610c8bae', '\x01820feb738e714eafa8630004e80704e80718f8c54f610c8bae0057de4582ef6172ffa4d1c3d0c8de15010c00');
INSERT INTO sluice.records VALUES ('688f47d2-e8bf-f4b5-7eaf-bb126dd173c2', 1799452800000000000, 1799404995820536235, 6331574554793702143, 0, -6967909909124020416, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 12, 1, NULL, NULL, '{979816204197781148}', false, '\x0000000118f8c54f5ef241ab', '\x01820f9f4d02daefbd07400004e80704e80718f8c54f5ef241ab0057de4582ef6172ffaaf995f2c8de15010c00');
INSERT INTO sluice.records VALUES ('1e845bd2-98d2-a956-3a6a-e0711782cc00', 0, 1799404998910412589, -6559119638969933086, 0, -1480683235172177821, '2028-01-02 01:11:00+00', 0, NULL, NULL, 0, 0, '997', NULL, '{4510392550560847203}', true, '\x00000000', '\x01800feb738e714eafa8630004e80704e80718f8c550171e072d00');
INSERT INTO sluice.records VALUES ('1e845bd2-98d2-a956-3a6a-e0711782cc00', 1799452800000000000, 1799404998939760141, 6331574554793702143, 0, -1480683235172177821, '2028-01-02 01:11:00+00', NULL, '2027-01-01 00:00:00+00', '2028-01-01 00:00:00+00', 1, 1, '1001', NULL, '{4510392550560847203}', true, '\x0000000118f8c55018ddd60d', '\x01820feb738e714eafa8630004e80704e80718f8c55018ddd60d0057de4582ef6172ffe6a7b9d3b1de15010100');
INSERT INTO sluice.schema_version VALUES (true, 4, 1);
INSERT INTO sluice.shared_seed VALUES (true, '\xbb7b2d1a40c0482663a9be572538abbf');
INSERT INTO sluice.spaces VALUES (6977187901908531513, 'eu', '\xbb7b2d1a40c0482663a9be572538abbf', 1799404988052604089, '{-1480683235172177821,0,-1480683235172177821,-3833234023912037488}', '2027-01-08 10:43:08.623751+00', '2027-01-08 10:43:23.038384+00', '2028-01-02 01:11:00+00');
INSERT INTO sluice.spaces VALUES (979816204197781148, 'us', '\xbb7b2d1a40c0482663a9be572538abbf', 1799404991819386671, '{-1480683235172177821,0,-1480683235172177821,-3833234023912037488}', '2027-01-08 10:43:11.920541+00', '2027-01-08 10:43:23.04183+00', '2028-01-02 01:11:00+00');
INSERT INTO sluice.table_heads OVERRIDING SYSTEM VALUE VALUES (1, 'shop', 'customers', '2027-01-08 10:43:19.003074+00', '999');
INSERT INTO sluice.table_locks VALUES ('shop');
INSERT INTO sluice.table_rows VALUES ('999', '2027-01-08 10:43:19.022734+00', 1, false, 'alice', '{key,alice,plan,gold}');
INSERT INTO sluice.volumes VALUES (819408287657633735, 'eu', 'node-0', '1970-01-01 00:00:00+00', 0, 1, '2027-01-08 10:43:09.072819+00', NULL, '\xbb7b2d1a40c0482663a9be572538abbf', 1799404988052604089, '{}', '\x17fb2bb118f8c54dcc1bb39e0000000000000000', 0);
INSERT INTO sluice.volumes VALUES (5948701895295443444, 'us', 'node-1', '1970-01-01 00:00:00+00', 0, 1, '2027-01-08 10:43:12.340446+00', NULL, '\xbb7b2d1a40c0482663a9be572538abbf', 1799404991819386671, '{}', '\x167fde2618f8c54e8f5bdf1f0000000000000000', 0);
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
CREATE INDEX crossing_rows_crossed_at_idx ON sluice.crossing_rows USING btree (crossed_at);
CREATE INDEX crossing_rows_period_end_idx ON sluice.crossing_rows USING btree (period_end);
CREATE INDEX denial_rows_last_at_idx ON sluice.denial_rows USING btree (last_at);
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
ALTER TABLE ONLY sluice.volume_values
    ADD CONSTRAINT volume_values_volume_fkey FOREIGN KEY (volume) REFERENCES sluice.volumes(id) ON DELETE CASCADE;
