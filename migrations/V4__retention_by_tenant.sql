-- Retention deletes each tenant's tasks separately. The old index is dropped last, because that blocks readers.
CREATE INDEX tasks_by_tenant_and_finish ON tasks (tenant, status, finished_ms);
DROP INDEX tasks_by_finish;
