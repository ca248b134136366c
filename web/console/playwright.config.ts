import { execFileSync } from "node:child_process";
import { defineConfig } from "@playwright/test";

const chromium =
  process.env.WEIR_CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();

// The channel drives a stock Firefox over WebDriver BiDi, where Playwright would otherwise need its own build.
const firefox = {
  browserName: "firefox",
  channel: "moz-firefox",
  launchOptions: { executablePath: process.env.WEIR_FIREFOX },
} as const;

// As long as testenv.Patience, because a busy machine can stall the browser. Only a failing test uses it up.
const patience = 120_000;

export default defineConfig({
  testDir: "tests",
  workers: 1, // the tests share one cluster
  timeout: 5 * patience,
  expect: { timeout: patience },
  reporter: "list",
  use: {
    actionTimeout: patience,
    viewport: { width: 1440, height: 900 },
    timezoneId: "UTC",
    screenshot: "only-on-failure",
    launchOptions: { executablePath: chromium, args: ["--disable-gpu", "--disable-quic"] },
  },
  projects: [
    { name: "short", testMatch: "*.spec.ts", grepInvert: /@long/ },
    { name: "long", testMatch: "*.spec.ts", grep: /@long/ },
    {
      name: "firefox",
      testMatch: "*.spec.ts",
      testIgnore: "document.spec.ts",
      grepInvert: /@long/,
      use: firefox,
    },
    { name: "bench", testMatch: "*.bench.ts", timeout: 900_000 },
  ],
});
