-- Version 8 of the schema: usage by day, and a guard for the columns of credits. Enforcers of versions 2 to 7 keep working, and those of
-- this version also work without it. It briefly locks sluice.table_readers, and no table with usage.

ALTER TABLE sluice.table_readers ADD COLUMN credits text[] NOT NULL DEFAULT '{}';

CREATE OR REPLACE VIEW sluice.own_table_readers WITH (security_barrier) AS
SELECT r.namespace, r.name, r.pool, r.columns, r.numbers, r.days, r.dates, r.max_bytes, r.wanted_at, r.credits
FROM sluice.table_readers r JOIN sluice.own_wanted_tables w USING (namespace, name)
WHERE r.wanted_at > w.wanted_at - interval '1 hour' OFFSET 0;

ALTER FUNCTION sluice.check_readers RENAME TO check_columns;

-- Usually few rows have credits, so check_columns lets an export empty their columns. But an empty pack or end date refills them.
CREATE FUNCTION sluice.check_readers(namespace text, table_name text, force boolean) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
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

REVOKE EXECUTE ON FUNCTION sluice.check_readers FROM PUBLIC;

-- Returns the usage of the days in UTC from since up to, but not including, until. The totals lack at least the last 26 hours, so it
-- adds the records that have no total yet. Its callers see no plan, as with the functions of version 7.
CREATE FUNCTION sluice.usage_by_day(since date, until date)
RETURNS TABLE (pool text, namespace text, policy text, limit_name text, client text, key text[], day date, tokens numeric)
LANGUAGE plpgsql STABLE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan SET jit = off SET debug_print_plan = off AS $$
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

REVOKE EXECUTE ON FUNCTION sluice.usage_by_day FROM PUBLIC;

CREATE OR REPLACE FUNCTION sluice.bound_privileges() RETURNS SETOF text LANGUAGE sql IMMUTABLE AS $$
    VALUES ('SELECT ON sluice.namespace_usage, sluice.crossings, sluice.tables, sluice.rows, sluice.denials, sluice.own_table_readers'),
           ('EXECUTE ON FUNCTION sluice.put_row, sluice.replace_rows, sluice.check_copy, sluice.open_table, sluice.write_rows'),
           ('EXECUTE ON FUNCTION sluice.check_readers, sluice.is_value, sluice.note_file_end, sluice.key_hash, sluice.may_see_plans'),
           ('EXECUTE ON FUNCTION sluice.usage_of, sluice.usage_at, sluice.crossings_at, sluice.crossings_since, sluice.denials_since, sluice.get_row'),
           ('EXECUTE ON FUNCTION sluice.usage_by_day, sluice.check_columns')
$$;

SELECT sluice.bind_role(b.role, b.namespace) FROM sluice.role_bindings b JOIN pg_roles r ON r.rolname = b.role;
