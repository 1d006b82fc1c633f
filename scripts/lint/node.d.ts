// What our code uses of Node.js, for the type checker.

declare const __dirname: string;
declare const process: {
  env: Record<string, string | undefined>;
  argv: string[];
  stdin: unknown;
  platform: string;
  arch: string;
  chdir(folder: string): void;
  exit(code: number): never;
};

declare module "node:child_process" {
  export function spawnSync(
    program: string,
    words: string[],
    options: { encoding: "utf8"; stdio: string[] },
  ): { error?: Error; status: number | null; stdout: string };
}

declare module "node:fs" {
  export function copyFileSync(from: string, to: string): void;
  export function existsSync(path: string): boolean;
  export function mkdirSync(path: string, options: { recursive: boolean }): void;
  export function readFileSync(path: string): Uint8Array;
  export function readFileSync(path: string, encoding: "utf8"): string;
  export function rmSync(path: string, options: { force: boolean }): void;
}

declare module "node:path" {
  export function resolve(...parts: string[]): string;
}

declare module "node:url" {
  export function fileURLToPath(url: URL): string;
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
