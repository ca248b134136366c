import { defineConfig } from "vite";

export default defineConfig({
  base: "./", // so that it also works below a path of a reverse proxy
  build: {
    target: ["chrome120", "firefox121", "safari17.4"],
    rolldownOptions: { checks: { moduleLevelDirective: false } }, // "use client" of React's libraries
    assetsInlineLimit: 0,
    cssCodeSplit: false,
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    license: { fileName: "assets/licenses.txt" },
  },
});
