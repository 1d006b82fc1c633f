-- Who submitted a task, and what it took. The coordinators apply this once the ledger's rules are raised, because the last release
-- refuses a schema that it does not know.
ALTER TABLE tasks
    ADD COLUMN submitted_by text,
    ADD COLUMN cpu_us       bigint,
    ADD COLUMN waiting_ms   bigint,
    ADD COLUMN fetching_ms  bigint,
    ADD COLUMN loading_ms   bigint,
    ADD COLUMN witness_ms   bigint,
    ADD COLUMN proof_ms     bigint;
COMMENT ON COLUMN tasks.submitted_by IS 'key:ID, jwt:SUBJECT, cluster-token or anonymous';
COMMENT ON COLUMN tasks.cpu_us IS 'the CPU time of all attempts that workers measured, in microseconds';
COMMENT ON COLUMN tasks.waiting_ms IS 'this and the next four: the steps on the worker that made the proof, or else on the last one';
