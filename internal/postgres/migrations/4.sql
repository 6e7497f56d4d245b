-- Version 4 of the schema: the log of denials. It only adds objects, so enforcers of versions 2 and 3 keep working.

CREATE TABLE sluice.denial_rows (
    id         bigint PRIMARY KEY,   -- random, so that an enforcer can repeat a write
    denied     bigint NOT NULL,
    first_at   timestamptz NOT NULL,
    last_at    timestamptz NOT NULL,
    retry_at   timestamptz,
    shadow     boolean NOT NULL,
    pool       text NOT NULL,
    enforcer   text NOT NULL,
    namespace  text,
    policy     text,
    limit_name text,
    reason     text NOT NULL,
    hashes     text[],
    key        text,
    rate       text,
    request_id text,
    trace_id   text
);

CREATE INDEX ON sluice.denial_rows (last_at);

-- A row without a namespace tells every role that its own rows may be incomplete. Its IDs may be those of another team.
CREATE VIEW sluice.denials WITH (security_barrier) AS
SELECT pool, namespace, policy, limit_name, hashes, key, reason, shadow, rate, denied, first_at, last_at, retry_at,
       CASE WHEN namespace IS NOT NULL THEN request_id END AS request_id, CASE WHEN namespace IS NOT NULL THEN trace_id END AS trace_id, enforcer
FROM sluice.denial_rows
WHERE namespace IS NULL OR (SELECT has_all FROM sluice.caller) OR namespace = ANY ((SELECT namespaces FROM sluice.caller)::text[]);

-- Returns what sluice.denials has in hashes for one part of a key, like denial.Hash.
CREATE FUNCTION sluice.key_hash(part text) RETURNS text LANGUAGE sql STABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN part = '' THEN '(empty)' ELSE '#' || left(encode(sha256(convert_to(part, 'UTF8')), 'hex'), 16) END
$$;

CREATE OR REPLACE FUNCTION sluice.bound_privileges() RETURNS SETOF text LANGUAGE sql IMMUTABLE AS $$
    VALUES ('SELECT ON sluice.namespace_usage, sluice.crossings, sluice.tables, sluice.rows, sluice.denials'),
           ('EXECUTE ON FUNCTION sluice.put_row, sluice.replace_rows, sluice.check_copy, sluice.open_table, sluice.write_rows')
$$;

SELECT sluice.bind_role(b.role, b.namespace) FROM sluice.role_bindings b JOIN pg_roles r ON r.rolname = b.role;

-- The part of each step of the cleanup that this version adds. Denials are not billed, so they need not stay as long as usage.
CREATE FUNCTION sluice.delete_old_denials(at timestamptz, max_rows integer) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
    ended_before timestamptz;
BEGIN
    at := least(at, clock_timestamp());
    ended_before := at - least(interval '720 hours', (SELECT max(retention) FROM sluice.enforcers WHERE seen_at > at - interval '168 hours'));
    DELETE FROM sluice.denial_rows WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM sluice.denial_rows WHERE last_at < ended_before LIMIT max_rows FOR UPDATE SKIP LOCKED));
END $$;
