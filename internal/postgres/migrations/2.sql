-- Version 2 of the schema: the counts that have no usage record. Package counts describes their use.

-- A volume has what one enforcer at a time stores. That enforcer holds the session advisory lock with the key id.
CREATE TABLE sluice.volumes (
    id          bigint PRIMARY KEY,              -- random
    pool        text NOT NULL,
    node        text NOT NULL DEFAULT '',        -- the enforcer that wrote last
    claimed_at  timestamptz NOT NULL,            -- identifies the claim; a later claim wins
    backend     integer NOT NULL,                -- process ID of the session of that claim
    writes      bigint NOT NULL,                 -- grows with each change of the volume
    written_at  timestamptz NOT NULL DEFAULT now(),
    spare_since timestamptz,                     -- when a running pool saw that none of its enforcers uses the volume
    seed        bytea,                           -- NULL: the pool had not agreed on one, or the volume is damaged
    born        bigint NOT NULL DEFAULT 0,       -- of the seed of the last pool that has charged the counts
    charged_to  bigint[] NOT NULL DEFAULT '{}',  -- the last values of born while the volume was spare
    origin      bytea,
    ends        bigint NOT NULL DEFAULT 0        -- no count or hold matters after this time
) WITH (fillfactor = 20);

CREATE TABLE sluice.volume_values (
    volume bigint NOT NULL REFERENCES sluice.volumes ON DELETE CASCADE,
    bucket text NOT NULL,
    key    bytea NOT NULL,
    value  bytea NOT NULL,
    PRIMARY KEY (volume, bucket, key)
) WITH (fillfactor = 80);

-- The values consist mostly of hashes, which do not compress.
ALTER TABLE sluice.volume_values ALTER value SET STORAGE EXTERNAL;
