// What our code uses of Node.js, for the type checker.

declare const process: { env: Record<string, string | undefined>; argv: string[]; stdin: unknown };

declare module "node:fs" {
  export function readFileSync(path: string): Uint8Array;
}

declare module "node:readline" {
  export function createInterface(options: { input: unknown }): AsyncIterable<string>;
}

declare module "node:fs/promises" {
  export function access(path: string): Promise<void>;
  export function writeFile(path: string, content: Uint8Array, options: { mode: number }): Promise<void>;
}

declare module "node:timers/promises" {
  export function setImmediate(): Promise<void>;
}

declare module "*.node";
