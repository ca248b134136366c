import { spawnSync } from "node:child_process";
import { defineConfig } from "@playwright/test";

const onPath = (name: string) => spawnSync("sh", ["-c", `command -v ${name}`], { encoding: "utf8" }).stdout.trim();
const chromium = process.env.WEIR_CHROMIUM ?? onPath("chromium");

// The channel drives a stock Firefox over WebDriver BiDi, where Playwright would otherwise need its own build.
// Playwright stays at 1.64: later versions send emulation.setMediaFeaturesOverride, which Firefox ESR 153 lacks.
const firefox = {
  browserName: "firefox",
  channel: "moz-firefox",
  launchOptions: {
    executablePath: process.env.WEIR_FIREFOX ?? onPath("firefox-esr"),
    firefoxUserPrefs: { "ui.prefersReducedMotion": 1 },
  },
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
