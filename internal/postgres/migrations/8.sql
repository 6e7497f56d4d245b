-- Version 8 of the schema: usage by day. Enforcers of versions 2 to 7 keep working, and those of this version also work without it.
-- It locks no table that enforcers write.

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
           ('EXECUTE ON FUNCTION sluice.usage_by_day')
$$;

SELECT sluice.bind_role(b.role, b.namespace) FROM sluice.role_bindings b JOIN pg_roles r ON r.rolname = b.role;
