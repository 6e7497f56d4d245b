-- Version 7 of the schema: small queries use indexes, rows may omit empty fields, and a restore drops no view of a user.
-- Enforcers of versions 2 to 6 keep working, and those of this version also work without it.
-- Views are replaced in place, so that their grants and the views of users stay.

-- USAGE AND CROSSINGS
--
-- The results are those of version 5. Its subquery for each row made the server expect a costly query, and spend a second compiling it.

-- Each part has the joins through which a filter reaches the indexes. The pool is joined once, which shortens the planning.
CREATE OR REPLACE VIEW sluice.usage_parts AS
SELECT s.pool, p.namespace, p.policy, p.limit_name, p.client, p.key, p.period_start, p.period_end, p.tokens
FROM (
    SELECT u.space, u.global, l.namespace, l.policy, l.name AS limit_name, encode(uuid_send(u.counter), 'hex') COLLATE "C" AS client,
           c.key, u.period_start, u.period_end, u.tokens
    FROM sluice.timed_records u
    LEFT JOIN sluice.limits l ON l.id = u.limit_id
    LEFT JOIN sluice.clients c ON c.counter = u.counter
    WHERE NOT EXISTS (
        SELECT FROM sluice.moved_periods m
        WHERE (m.counter, m.space) = (u.counter, u.space) AND tstzrange(m.period_start, m.period_end) @> u.used_at)
    UNION ALL
    SELECT u.space, u.global, l.namespace, l.policy, l.name, encode(uuid_send(u.counter), 'hex') COLLATE "C",
           c.key, u.period_start, u.period_end, u.tokens
    FROM sluice.timed_totals u
    LEFT JOIN sluice.limits l ON l.id = u.limit_id
    LEFT JOIN sluice.clients c ON c.counter = u.counter
    WHERE NOT EXISTS (
        SELECT FROM sluice.moved_periods m
        WHERE (m.counter, m.space) = (u.counter, u.space) AND tstzrange(m.period_start, m.period_end) @> u.used_at)
    UNION ALL
    SELECT m.space, m.global, l.namespace, l.policy, l.name, encode(uuid_send(m.counter), 'hex') COLLATE "C",
           c.key, m.period_start, m.period_end, (
               SELECT coalesce(sum(tokens), 0) FROM (
                   SELECT tokens, used_at FROM sluice.timed_records u WHERE (u.counter, u.space) = (m.counter, m.space)
                   UNION ALL
                   SELECT tokens, used_at FROM sluice.timed_totals u WHERE (u.counter, u.space) = (m.counter, m.space) AND u.period_end > m.period_start) u
               WHERE tstzrange(m.period_start, m.period_end) @> u.used_at)
    FROM sluice.moved_periods m
    LEFT JOIN sluice.limits l ON l.id = m.limit_id
    LEFT JOIN sluice.clients c ON c.counter = m.counter
) p
LEFT JOIN sluice.spaces s ON s.id = p.space AND NOT p.global;

-- The moved periods, with the pool as sluice.crossing_rows names it.
CREATE VIEW sluice.pool_periods AS
SELECT counter, coalesce((SELECT s.pool FROM sluice.spaces s WHERE s.id = m.space AND NOT m.global), '') AS pool, period_start, period_end
FROM sluice.moved_periods m;

-- Crossings in moved periods are a separate part, so that a filter on the period reaches the indexes. A new billing day makes
-- enforcers write a crossing again. Only the first one counts, even before the cleanup has moved the periods.
-- IS TRUE keeps the pool out of the key of a join, so that it is looked up only for rows that match otherwise.
CREATE VIEW sluice.indexed_crossings WITH (security_barrier) AS
SELECT nullif(x.pool, '') AS pool, l.namespace, l.policy, l.name AS limit_name, encode(uuid_send(x.counter), 'hex') COLLATE "C" AS client,
       c.key, x.starts AS period_start, x.ends AS period_end, x.quota, x.percent, x.tokens, x.crossed_at
FROM (
    SELECT x.*, x.period_start AS starts, x.period_end AS ends FROM sluice.crossing_rows x
    WHERE NOT EXISTS (
        SELECT FROM sluice.pool_periods m
        WHERE m.counter = x.counter AND tstzrange(m.period_start, m.period_end) @> x.crossed_at AND (m.pool = x.pool) IS TRUE)
    UNION ALL
    SELECT x.*, m.period_start, m.period_end
    FROM sluice.crossing_rows x JOIN sluice.pool_periods m ON m.counter = x.counter
    WHERE x.crossed_at >= m.period_start AND x.crossed_at < m.period_end AND (m.pool = x.pool) IS TRUE AND NOT EXISTS (
        SELECT FROM sluice.crossing_rows earlier
        WHERE (earlier.counter, earlier.pool, earlier.quota, earlier.percent) = (x.counter, x.pool, x.quota, x.percent)
          AND (earlier.crossed_at, earlier.period_start) < (x.crossed_at, x.period_start) AND earlier.crossed_at >= m.period_start
        OFFSET 0)
) x
JOIN sluice.limits l ON l.id = x.limit_id
LEFT JOIN sluice.clients c ON c.counter = x.counter
WHERE (c.key IS NOT NULL OR x.key_due IS NULL OR x.key_due <= now())
  AND ((SELECT has_all FROM sluice.caller) OR l.namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]))
  AND NOT EXISTS (
      SELECT FROM sluice.overlapping_clients o WHERE o.counter = x.counter AND EXISTS (
          SELECT FROM sluice.crossing_rows earlier
          WHERE (earlier.counter, earlier.pool, earlier.quota, earlier.percent) = (o.counter, x.pool, x.quota, x.percent)
            AND (earlier.crossed_at, earlier.period_start) < (x.crossed_at, x.period_start) AND earlier.period_end > x.crossed_at
          OFFSET 0));

-- THE VIEWS FOR BOUND ROLES
--
-- Each view has two halves with the same rows, and a plan contains only one. The first lets filters reach the indexes, so its plan
-- counts and estimates rows of all namespaces. The second has the barrier of version 5. Both are security barriers, because
-- the planner removes a half reliably only if it has not merged that half into the query.

-- Selects the half. It claims to be immutable, so that the planner removes the other half together with its estimates. A cached
-- plan can outlast SET ROLE, so both halves must still check the namespace.
CREATE FUNCTION sluice.may_see_plans() RETURNS boolean
LANGUAGE plpgsql IMMUTABLE PARALLEL RESTRICTED SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN (SELECT has_all FROM sluice.caller);
END $$;

GRANT EXECUTE ON FUNCTION sluice.may_see_plans TO PUBLIC; -- every reader of the views needs it, whatever the default privileges are

CREATE VIEW sluice.indexed_usage WITH (security_barrier) AS
SELECT * FROM sluice.usage
WHERE (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]);

CREATE VIEW sluice.own_usage WITH (security_barrier) AS
SELECT pool, namespace, policy, limit_name, client, (SELECT c.key FROM sluice.clients c WHERE c.counter = u.client::uuid) AS key,
       period_start, period_end, sum(tokens) AS tokens
FROM sluice.own_usage_parts u
GROUP BY client, period_start, period_end, pool, namespace, policy, limit_name
HAVING sum(tokens) <> 0;

CREATE OR REPLACE VIEW sluice.namespace_usage WITH (security_barrier) AS
SELECT pool, namespace, policy, limit_name, client, key, period_start, period_end, tokens
FROM (SELECT true AS indexed, * FROM sluice.indexed_usage UNION ALL SELECT false, * FROM sluice.own_usage) halves
WHERE indexed = sluice.may_see_plans();

CREATE VIEW sluice.own_crossings WITH (security_barrier) AS SELECT * FROM sluice.indexed_crossings OFFSET 0;

CREATE OR REPLACE VIEW sluice.crossings WITH (security_barrier) AS
SELECT pool, namespace, policy, limit_name, client, key, period_start, period_end, quota, percent, tokens, crossed_at
FROM (SELECT true AS indexed, * FROM sluice.indexed_crossings UNION ALL SELECT false, * FROM sluice.own_crossings) halves
WHERE indexed = sluice.may_see_plans();

CREATE VIEW sluice.indexed_denials WITH (security_barrier) AS
SELECT pool, namespace, policy, limit_name, hashes, key, reason, shadow, rate, denied, first_at, last_at, retry_at,
       CASE WHEN namespace IS NOT NULL THEN request_id END AS request_id, CASE WHEN namespace IS NOT NULL THEN trace_id END AS trace_id, enforcer
FROM sluice.denial_rows
WHERE namespace IS NULL OR (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]);

CREATE VIEW sluice.own_denials WITH (security_barrier) AS SELECT * FROM sluice.indexed_denials OFFSET 0;

CREATE OR REPLACE VIEW sluice.denials WITH (security_barrier) AS
SELECT pool, namespace, policy, limit_name, hashes, key, reason, shadow, rate, denied, first_at, last_at, retry_at, request_id, trace_id, enforcer
FROM (SELECT true AS indexed, * FROM sluice.indexed_denials UNION ALL SELECT false, * FROM sluice.own_denials) halves
WHERE indexed = sluice.may_see_plans();

CREATE VIEW sluice.indexed_rows WITH (security_barrier) AS
SELECT h.namespace, h.name AS table_name, r.key, jsonb_object(r.fields) AS data, r.changed_at
FROM sluice.table_heads h JOIN sluice.table_rows r ON r.table_id = h.id
WHERE r.fields IS NOT NULL
  AND ((SELECT has_all FROM sluice.caller) OR h.namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]));

CREATE VIEW sluice.own_rows WITH (security_barrier) AS
SELECT h.namespace, h.name AS table_name, r.key, jsonb_object(r.fields) AS data, r.changed_at
FROM sluice.own_heads h, LATERAL (
    SELECT key || '' AS key, fields, changed_at + interval '0' AS changed_at
    FROM sluice.table_rows WHERE table_id = h.id AND fields IS NOT NULL OFFSET 0) r;

CREATE OR REPLACE VIEW sluice.rows WITH (security_barrier) AS
SELECT namespace, table_name, key, data, changed_at
FROM (SELECT true AS indexed, * FROM sluice.indexed_rows UNION ALL SELECT false, * FROM sluice.own_rows) halves
WHERE indexed = sluice.may_see_plans();

-- THE FUNCTIONS FOR BOUND ROLES
--
-- They use the indexes, and their callers see no plan: not even with debug_print_plan, which any role may set. A caller can still
-- count the pages that they read. So none finds usage by key, which would confirm a guessed key of another namespace.

CREATE FUNCTION sluice.usage_of(client text) RETURNS SETOF sluice.namespace_usage LANGUAGE plpgsql STABLE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET jit = off SET debug_print_plan = off AS $$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_usage u WHERE u.client = $1;
END $$;

CREATE FUNCTION sluice.usage_at(at timestamptz) RETURNS SETOF sluice.namespace_usage LANGUAGE plpgsql STABLE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET jit = off SET debug_print_plan = off AS $$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_usage WHERE period_start <= at AND period_end > at;
END $$;

CREATE FUNCTION sluice.crossings_at(at timestamptz) RETURNS SETOF sluice.crossings LANGUAGE plpgsql STABLE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET jit = off SET debug_print_plan = off AS $$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_crossings WHERE period_start <= at AND period_end > at;
END $$;

CREATE FUNCTION sluice.crossings_since(since timestamptz) RETURNS SETOF sluice.crossings LANGUAGE plpgsql STABLE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET jit = off SET debug_print_plan = off AS $$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_crossings WHERE crossed_at >= since;
END $$;

CREATE FUNCTION sluice.denials_since(since timestamptz) RETURNS SETOF sluice.denials LANGUAGE plpgsql STABLE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET jit = off SET debug_print_plan = off AS $$
BEGIN
    RETURN QUERY SELECT * FROM sluice.indexed_denials WHERE last_at >= since;
END $$;

-- The subqueries keep the key from the planner, and make the index compare the table too. So it reads no row of another namespace.
CREATE FUNCTION sluice.get_row(namespace text, table_name text, key text) RETURNS jsonb LANGUAGE sql STABLE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT jsonb_object(r.fields) FROM sluice.table_rows r
    WHERE r.key = (SELECT $3) AND r.table_id = (SELECT h.id FROM sluice.own_heads h WHERE (h.namespace, h.name) = ($1, $2))
$$;

REVOKE EXECUTE ON FUNCTION sluice.usage_of, sluice.usage_at, sluice.crossings_at, sluice.crossings_since, sluice.denials_since, sluice.get_row FROM PUBLIC;

CREATE OR REPLACE FUNCTION sluice.bound_privileges() RETURNS SETOF text LANGUAGE sql IMMUTABLE AS $$
    VALUES ('SELECT ON sluice.namespace_usage, sluice.crossings, sluice.tables, sluice.rows, sluice.denials, sluice.own_table_readers'),
           ('EXECUTE ON FUNCTION sluice.put_row, sluice.replace_rows, sluice.check_copy, sluice.open_table, sluice.write_rows'),
           ('EXECUTE ON FUNCTION sluice.check_readers, sluice.is_value, sluice.note_file_end, sluice.key_hash, sluice.may_see_plans'),
           ('EXECUTE ON FUNCTION sluice.usage_of, sluice.usage_at, sluice.crossings_at, sluice.crossings_since, sluice.denials_since, sluice.get_row')
$$;

SELECT sluice.bind_role(b.role, b.namespace) FROM sluice.role_bindings b JOIN pg_roles r ON r.rolname = b.role;

-- TABLES

-- As in version 5, but rows may omit empty fields. So a missing column is an error only if most rows had it, or if an unknown
-- column appears, which may be its new name. Package tablefiles has the same rule.
CREATE OR REPLACE FUNCTION sluice.check_readers(namespace text, table_name text, force boolean) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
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

-- RESTORES

-- Raises an error that names the objects of users which depend on this schema, because DROP SCHEMA would drop them too. A role
-- named sluice creates its views in this schema by default, so a migration that adds a view must add it to the list.
CREATE FUNCTION sluice.check_drop() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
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

-- These locks can block the writes of enforcers, so they come last.
CREATE INDEX ON sluice.moved_periods ((encode(uuid_send(counter), 'hex') COLLATE "C"));
CREATE INDEX ON sluice.moved_periods (period_end);
CREATE INDEX ON sluice.crossing_rows (counter, crossed_at);
ANALYZE sluice.moved_periods;
