-- Version 3 of the schema: the tables of spec.table, the crossings of notifyAt, and roles that are bound to namespaces.
-- It only adds objects, so enforcers of version 2 keep working.

-- A table that has been written. Without a row here, a table is missing, which is not the same as empty.
CREATE TABLE sluice.table_heads (
    id         integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    namespace  text NOT NULL,
    name       text NOT NULL,
    written_at timestamptz NOT NULL, -- when the transaction of the last write began
    tx         xid8 NOT NULL,        -- of the last write, even if it changed no row
    UNIQUE (namespace, name)
) WITH (fillfactor = 20);

CREATE TABLE sluice.table_rows (
    tx         xid8 NOT NULL,        -- of the last change
    changed_at timestamptz NOT NULL,
    table_id   integer NOT NULL,
    by_put_row boolean NOT NULL,
    key        text COLLATE "C" NOT NULL,
    fields     text[],               -- name, value, name, value, and so on; NULL marks a deleted row
    PRIMARY KEY (key, table_id)      -- in this order, so that no poll can choose this index and scan a whole table
) WITH (autovacuum_vacuum_scale_factor = 0.05);

CREATE INDEX ON sluice.table_rows (table_id, tx);
CREATE INDEX ON sluice.table_rows (changed_at) WHERE fields IS NULL;

-- Writers lock the row of their namespace until they commit. So they cannot deadlock, whatever the order of their tables
-- and keys. An advisory lock would let any role block any namespace.
CREATE TABLE sluice.table_locks (namespace text PRIMARY KEY);

-- The tables that policies name. They are apart from table_heads, because an enforcer must not wait for a writer.
CREATE TABLE sluice.wanted_tables (
    namespace text NOT NULL,
    name      text NOT NULL,
    wanted_at timestamptz NOT NULL,
    PRIMARY KEY (namespace, name)
) WITH (fillfactor = 20);

-- The first five columns identify a crossing.
CREATE TABLE sluice.crossing_rows (
    counter      uuid NOT NULL,
    period_start timestamptz NOT NULL,
    quota        bigint NOT NULL,
    percent      integer NOT NULL,
    pool         text NOT NULL,        -- '' for a Global limit
    limit_id     bigint NOT NULL,
    period_end   timestamptz NOT NULL,
    tokens       bigint NOT NULL,
    crossed_at   timestamptz NOT NULL,
    key_due      timestamptz,          -- until then the view waits for the client's key; NULL without keyVisibility: Plain
    PRIMARY KEY (counter, period_start, quota, percent, pool)
);

CREATE INDEX ON sluice.crossing_rows (period_end);
CREATE INDEX ON sluice.crossing_rows (crossed_at);

-- Roles are stored by name, because their OIDs differ after a restore.
CREATE TABLE sluice.role_bindings (
    role      name NOT NULL,
    namespace text NOT NULL,
    PRIMARY KEY (role, namespace)
);

-- One row that says which namespaces the session may use. Inside a SECURITY DEFINER function, current_user is the
-- owner of that function, so this takes the role of SET ROLE or of the login.
CREATE VIEW sluice.caller AS
SELECT caller.role,
       pg_has_role(caller.role, (SELECT relowner FROM pg_class WHERE oid = 'sluice.role_bindings'::regclass), 'USAGE') AS has_all,
       ARRAY(SELECT b.namespace FROM sluice.role_bindings b JOIN pg_roles r ON r.rolname = b.role
             WHERE pg_has_role(caller.role, r.oid, 'USAGE')) AS namespaces
FROM (SELECT coalesce(nullif(current_setting('role'), 'none')::name, session_user) AS role) caller;

-- The views for bound roles, see docs/usage.md and docs/postgres.md.

CREATE VIEW sluice.namespace_usage WITH (security_barrier) AS
SELECT * FROM sluice.usage
WHERE (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]);

-- Another enforcer may write the key a moment later. A job that saw the row before then could not tell whom to notify.
CREATE VIEW sluice.crossings WITH (security_barrier) AS
SELECT nullif(x.pool, '') AS pool, l.namespace, l.policy, l.name AS limit_name, encode(uuid_send(x.counter), 'hex') COLLATE "C" AS client,
       c.key, x.period_start, x.period_end, x.quota, x.percent, x.tokens, x.crossed_at
FROM sluice.crossing_rows x
JOIN sluice.limits l ON l.id = x.limit_id
LEFT JOIN sluice.clients c ON c.counter = x.counter
WHERE (c.key IS NOT NULL OR x.key_due IS NULL OR x.key_due <= now())
  AND ((SELECT has_all FROM sluice.caller) OR l.namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]));

-- A misspelled name shows up as two rows: one that is only written, and one that is only wanted.
CREATE VIEW sluice.tables WITH (security_barrier) AS
SELECT namespace, name AS table_name,
       CASE WHEN h.id IS NOT NULL THEN (SELECT count(*) FROM sluice.table_rows r WHERE r.table_id = h.id AND r.fields IS NOT NULL) END AS row_count,
       h.written_at, w.wanted_at
FROM sluice.table_heads h FULL JOIN sluice.wanted_tables w USING (namespace, name)
WHERE (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]);

CREATE VIEW sluice.rows WITH (security_barrier) AS
SELECT h.namespace, h.name AS table_name, r.key, jsonb_object(r.fields) AS data, r.changed_at
FROM sluice.table_heads h JOIN sluice.table_rows r ON r.table_id = h.id
WHERE r.fields IS NOT NULL
  AND ((SELECT has_all FROM sluice.caller) OR h.namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]));

-- Only open_table and write_rows have the rights of the enforcers' role. They take plain values and touch no object of the
-- caller, whose views, policies or index expressions would run with those rights. Each function fixes its search_path,
-- because a session keeps the types that it resolved in the first call.

-- Checks the binding, waits for other writers, and notes the write. It returns the ID of the table.
CREATE FUNCTION sluice.open_table(namespace text, table_name text) RETURNS integer
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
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
END $$;

-- Returns the fields of a row, or raises an error. The bounds are those of table.Check, in bytes of UTF-8.
CREATE FUNCTION sluice.checked_fields(key text, data jsonb, fields text[]) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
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
END $$;

-- Writes the rows with some keys, and deletes those without data.
--
-- A copy of a whole table is as old as its transaction, so it skips the rows that put_row has written since then. That
-- is why put_row also writes a row that has not changed.
CREATE FUNCTION sluice.write_rows(namespace text, table_name text, keys text[], data jsonb[], is_put_row boolean,
    OUT added bigint, OUT changed bigint, OUT deleted bigint, OUT skipped bigint)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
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

-- Adds or replaces one row. NULL as data deletes it.
CREATE FUNCTION sluice.put_row(namespace text, table_name text, key text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM sluice.write_rows(namespace, table_name, ARRAY[key], ARRAY[data], true);
END $$;

-- Raises an error unless the caller's temporary table has each key once, and with data.
CREATE FUNCTION sluice.check_copy() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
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

-- Makes a table equal to the caller's temporary table sluice_rows, which it reads with the caller's own rights.
CREATE FUNCTION sluice.replace_rows(namespace text, table_name text, force boolean DEFAULT false,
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

-- What a bound role needs, each as the middle of a GRANT.
CREATE FUNCTION sluice.bound_privileges() RETURNS SETOF text LANGUAGE sql IMMUTABLE AS $$
    VALUES ('SELECT ON sluice.namespace_usage, sluice.crossings, sluice.tables, sluice.rows'),
           ('EXECUTE ON FUNCTION sluice.put_row, sluice.replace_rows, sluice.check_copy, sluice.open_table, sluice.write_rows')
$$;

-- Lets a role and its members write the tables of a namespace, and read its views. It needs the enforcers' role or a superuser.
CREATE FUNCTION sluice.bind_role(role name, namespace text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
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
END $$;

-- Undoes bind_role. With its last namespace the role loses the privileges, so that it can be dropped.
CREATE FUNCTION sluice.unbind_role(role name, namespace text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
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

-- The part of each step of the cleanup that this version adds. Like the rest, it skips locked rows.
CREATE FUNCTION sluice.delete_expired(at timestamptz, max_rows integer) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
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
