-- Version 9 of the schema: the checks of an export and column_of find a column in another letter case, as policies do. Enforcers of versions 2 to 8
-- keep working, and those of this version also work without it. It locks no table with usage.

-- Returns the column that a policy reads for a name. Without one, it returns the name.
CREATE FUNCTION sluice.spelling(columns text[], name text) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN count(*) = 1 THEN min(c) ELSE name END FROM unnest(columns) c WHERE lower(c) = lower(name)
$$;

CREATE FUNCTION sluice.column_in_any_case(data jsonb, name text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT min(e.value) FROM jsonb_each_text(data) e WHERE lower(e.key) = lower(name) HAVING count(*) = 1
$$;

-- Returns the value that a policy reads for a name, or NULL. Queries call it for each row. So it has neither a subquery
-- nor a search_path, which would keep PostgreSQL from inlining it.
CREATE FUNCTION sluice.column_of(data jsonb, name text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(data ->> name, sluice.column_in_any_case(data, name))
$$;

-- Reads all rows of the table, so call it only when needed.
CREATE FUNCTION sluice.stored_columns(namespace text, table_name text) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT ARRAY(SELECT DISTINCT jsonb_object_keys(s.data) FROM sluice.rows s WHERE s.namespace = $1 AND s.table_name = $2)
$$;

REVOKE EXECUTE ON FUNCTION sluice.spelling, sluice.column_in_any_case, sluice.column_of, sluice.stored_columns FROM PUBLIC;

CREATE OR REPLACE FUNCTION sluice.check_columns(namespace text, table_name text, force boolean) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
#variable_conflict use_variable
DECLARE
    wanted text[];
    tightest record;
    copied record;
    bytes bigint;
    stored text[];
    unread text[];
    lacking text;
    old_name text;
    scarce record;
    had bigint;
    total bigint;
    problem text;
BEGIN
    SELECT r.pool, r.max_bytes INTO tightest FROM sluice.own_table_readers r
    WHERE (r.namespace, r.name) = (namespace, table_name) ORDER BY r.max_bytes LIMIT 1;
    IF NOT FOUND THEN
        RETURN;
    END IF;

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

    wanted := ARRAY(
        SELECT DISTINCT sluice.spelling(copied.columns, c) FROM sluice.own_table_readers r, unnest(r.columns) c
        WHERE (r.namespace, r.name) = (namespace, table_name) ORDER BY 1);
    unread := ARRAY(SELECT c FROM unnest(copied.columns) c WHERE c <> ALL (wanted) AND (copied.filled ->> c)::bigint > 0);
    FOR lacking IN SELECT unnest(wanted) EXCEPT SELECT unnest(copied.columns) ORDER BY 1 LOOP
        problem := format('a policy reads the column %L, and the new rows of the table %s/%s have only %s',
            lacking, namespace, table_name, left(copied.columns::text, 400));
        IF NOT force THEN
            stored := coalesce(stored, sluice.stored_columns(namespace, table_name));
            old_name := sluice.spelling(stored, lacking);
            IF (
                SELECT bool_or(s.data ->> old_name <> '') AND (2 * count(s.data -> old_name) > count(*) OR EXISTS (
                    SELECT FROM unnest(unread) c WHERE sluice.spelling(stored, c) <> ALL (stored)))
                FROM sluice.rows s WHERE s.namespace = namespace AND s.table_name = table_name
            ) THEN
                RAISE invalid_parameter_value USING MESSAGE = problem || ': export the column under that name, or pass force => true';
            END IF;
        END IF;
        RAISE WARNING USING MESSAGE = problem || ', so it is empty for every client';
    END LOOP;

    -- Only a column with few values needs a look at the old ones.
    FOR scarce IN
        SELECT w.name, (copied.filled ->> w.name)::bigint AS has FROM unnest(wanted) w (name)
        WHERE NOT force
          AND 2 * (copied.filled ->> w.name)::bigint < (SELECT t.row_count FROM sluice.tables t WHERE (t.namespace, t.table_name) = (namespace, table_name))
    LOOP
        stored := coalesce(stored, sluice.stored_columns(namespace, table_name));
        old_name := sluice.spelling(stored, scarce.name);
        SELECT count(*) FILTER (WHERE sluice.is_value(s.data ->> old_name)), count(*) INTO had, total
        FROM sluice.rows s WHERE s.namespace = namespace AND s.table_name = table_name;
        IF 2 * had > total AND 2 * scarce.has < had THEN
            RAISE invalid_parameter_value USING MESSAGE = format(
                'a policy reads the column %L of the table %s/%s, which would have only %s values other than 0, instead of %s: check the query of the export, or pass force => true',
                scarce.name, namespace, table_name, scarce.has, had);
        END IF;
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION sluice.check_readers(namespace text, table_name text, force boolean) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
#variable_conflict use_variable
DECLARE
    name text;
    stored text[];
    copied text[];
    old_name text;
    new_name text;
    counts record;
BEGIN
    PERFORM sluice.check_columns(namespace, table_name, force);
    FOR name IN SELECT DISTINCT unnest(r.credits) FROM sluice.own_table_readers r WHERE (r.namespace, r.name) = (namespace, table_name) AND NOT force ORDER BY 1 LOOP
        IF stored IS NULL THEN
            stored := sluice.stored_columns(namespace, table_name);
            copied := ARRAY(SELECT DISTINCT jsonb_object_keys(c.data::jsonb) FROM pg_temp.sluice_rows c WHERE jsonb_typeof(c.data::jsonb) = 'object');
        END IF;
        old_name := sluice.spelling(stored, name);
        new_name := sluice.spelling(copied, name);
        -- As in replace_rows, a full join cannot be a nested loop.
        SELECT count(old.key || c.key::text) AS had, count(old.key || c.key::text) FILTER (
            WHERE (sluice.is_value(c.data::jsonb ->> new_name) OR c.data::jsonb ->> new_name = '0') IS NOT TRUE) AS lost -- a chargeback may leave 0
        INTO counts FROM pg_temp.sluice_rows c FULL JOIN (
            SELECT s.key FROM sluice.rows s WHERE s.namespace = namespace AND s.table_name = table_name AND sluice.is_value(s.data ->> old_name)
        ) old ON old.key = c.key::text;
        IF 2 * counts.lost > counts.had THEN
            RAISE invalid_parameter_value USING MESSAGE = format(
                'credits depend on the column %L of the table %s/%s, and %s of the %s rows with a value would lose it, which can refill credits or take them away: '
                'check the query of the export, or pass force => true', name, namespace, table_name, counts.lost, counts.had);
        END IF;
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION sluice.bound_privileges() RETURNS SETOF text LANGUAGE sql IMMUTABLE AS $$
    VALUES ('SELECT ON sluice.namespace_usage, sluice.crossings, sluice.tables, sluice.rows, sluice.denials, sluice.own_table_readers'),
           ('EXECUTE ON FUNCTION sluice.put_row, sluice.replace_rows, sluice.check_copy, sluice.open_table, sluice.write_rows'),
           ('EXECUTE ON FUNCTION sluice.check_readers, sluice.is_value, sluice.note_file_end, sluice.key_hash, sluice.may_see_plans'),
           ('EXECUTE ON FUNCTION sluice.usage_of, sluice.usage_at, sluice.crossings_at, sluice.crossings_since, sluice.denials_since, sluice.get_row'),
           ('EXECUTE ON FUNCTION sluice.usage_by_day, sluice.check_columns, sluice.spelling, sluice.stored_columns'),
           ('EXECUTE ON FUNCTION sluice.column_of, sluice.column_in_any_case')
$$;

SELECT sluice.bind_role(b.role, b.namespace) FROM sluice.role_bindings b JOIN pg_roles r ON r.rolname = b.role;
