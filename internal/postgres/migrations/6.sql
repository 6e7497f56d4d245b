-- Version 6 of the schema repairs version 5 as release 0.5 created it. Enforcers of versions 2 to 5 keep working, and those of this
-- version also work without it.

-- A published table needs a replica identity for updates and deletes. Unlike a primary key, this one can be set twice, and needs no
-- change at a subscriber. The table has at most one row.
ALTER TABLE sluice.overlap_search REPLICA IDENTITY FULL;
