// The errors of this package. `index.d.ts` describes their fields.

export class ZkpnetError extends Error {
  get name() {
    return this.constructor.name;
  }
}

export class ApiError extends ZkpnetError {
  /**
   * @param {number} status
   * @param {Record<string, any>} problem The body of the response.
   * @param {number} retryAfter
   */
  constructor(status, problem, retryAfter = 0) {
    const detail = problem.detail ?? `the answer has the status ${status}`;
    super(`${detail} (${problem.code ?? status})`);
    this.status = status;
    this.code = problem.code;
    this.field = problem.field;
    this.detail = detail;
    this.errors = problem.errors ?? [];
    this.taskId = problem.task_id;
    this.requestId = problem.request_id;
    this.retryAfter = retryAfter;
  }
}

export class ConnectionFailed extends ZkpnetError {}

export class TaskFailed extends ZkpnetError {
  /**
   * @param {import("./index.js").Task} task
   * @param {import("./index.js").Task[]} tasks
   */
  constructor(task, tasks = [task]) {
    super(task.error ?? `the task was ${task.status}`);
    this.task = task;
    this.tasks = tasks;
    this.taskId = task.task_id;
  }
}

export class InvalidMessage extends ZkpnetError {}

/**
 * Adds a task's id to the error of a request, so that the caller can wait for the task again.
 *
 * @template T
 * @param {string} taskId
 * @param {Promise<T>} request
 * @returns {Promise<T>}
 */
export function aboutTask(taskId, request) {
  return about(request, () => ({ taskId }));
}

/**
 * Like `aboutTask`. The error keeps the ids that it has already.
 *
 * @template T
 * @param {string[]} taskIds
 * @param {Promise<T>} request
 * @returns {Promise<T>}
 */
export function aboutTasks(taskIds, request) {
  return about(request, (error) => ({ taskIds: [...taskIds, ...(error.taskIds ?? [])] }));
}

/**
 * @template T
 * @param {Promise<T>} request
 * @param {(error: Error & { taskIds?: string[] }) => object} fields
 * @returns {Promise<T>}
 */
async function about(request, fields) {
  try {
    return await request;
  } catch (error) {
    if (error instanceof ZkpnetError) throw Object.assign(error, fields(error));
    if (!(error instanceof DOMException)) throw error;
    // All calls with the same signal share its reason, so each needs a copy for its own id.
    throw Object.assign(new DOMException(error.message, error.name), fields(error), { cause: error });
  }
}
