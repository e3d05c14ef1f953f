-- A new store refuses the checkpoint of an earlier one with WRONGPOS, so the read model has to begin again.
DELETE FROM courses;
DELETE FROM customers;
DELETE FROM sierradb_checkpoints;
